// Package cluster replicates state between nodes: each node's votes (its sheet), the operators' overrides (drains), and
// notes, which are small records with a content that this package does not interpret. It also tracks which nodes are
// alive. Package steering draws the conclusions.
//
// Membership and gossip come from memberlist, which does not resend lost messages. So every node sends a heartbeat each
// second, with the number of its newest sheet and digests of its overrides and notes. A node that finds a difference
// requests the missing data. Notes can be many, so a request for them has a digest for each of 64 buckets, and the
// reply has only the buckets that differ.
//
// Notes and overrides are merged in the same way, but stored separately: overrides have no maximum age, and are never
// evicted.
//
// Entries that are too many for notes are in a Ledger, which another package owns. Nodes read each other's changes in
// order.
//
// Votes on services that are too many for a sheet are in the node's bulletin. Other nodes read its changes in order,
// too.
//
// Sums of what clients report go straight to all members, and are not repaired.
//
// A node may have several addresses. Packets then go from each address of the sender to each address of the receiver,
// so that a dead upstream does not matter. The receiver drops duplicates.
//
// Other packages can open encrypted streams between nodes, with Node.Dial and Node.Streams. They use the same port as
// gossip, and TLS with keys that are derived from the gossip keys. The first octet of a stream tells whether it belongs
// to memberlist.
//
// Everything that a node receives is limited: packets, streams, messages, sheets, members, and the rate of requests.
// Only messages from members count. The limits on a stream of Node.Dial end when its peer has proved that it has a
// gossip key.
//
// The gossip key keeps outsiders out, but does not protect nodes from each other: whoever has the key can send in the
// name of any node. To change keys without a gap, nodes encrypt with the next key only when all nodes can decrypt it.
package cluster

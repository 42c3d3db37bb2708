package api

// The reasons of the drains that leeward node orders, and that the nodes end by themselves. Nodes of all releases pass
// a reason on, so it serves as a code, and its words must stay.
const (
	// ReasonArriving keeps clients from a new address until all running nodes have its colo, and it passes its checks.
	ReasonArriving = "being added by leeward node"

	// ReasonLeaving keeps clients from an address or a colo until no name has it, and no node probes it.
	ReasonLeaving = "being retired by leeward node"
)

// IsTransit reports whether a drain with this reason ends by itself.
func IsTransit(reason string) bool { return reason == ReasonArriving || reason == ReasonLeaving }

// Package plan describes a laboratory: its colos, upstreams and addresses, the rules that make a fault, and the correct answers
// after it. It only computes; package lab builds the network.
//
//	   eye-eu                                                eye-us          clients, 4 resolvers
//	     |  \____________________     ____________________ /  |              each eyeball network peers
//	     |                       \   /                        |              with every upstream
//	  northway ----------------- eastlink ---------------- transpac          routers: faults happen here
//	   |  |  |  \ \______________/ |   |  \______________ /  |  | \
//	   |  |  |   wit-northway      |   wit-eastlink      \   |  |  wit-transpac
//	   |  |  |                     |                      \  |  |
//	  iad lhr ams -----------------+     sjc (transpac, eastlink)  sin       a name server and a web
//	          (northway, eastlink)       nrt (eastlink, transpac)            server in each colo
//
//	N   colo   uplinks, U in order
//	1   ams    1 northway, 2 eastlink
//	2   lhr    1 northway
//	3   iad    1 northway
//	4   sjc    1 transpac, 2 eastlink
//	5   sin    1 transpac
//	6   nrt    1 eastlink, 2 transpac
//
// Colo N has the prefix 10.N.U.0/24 on uplink U: .1 is the web server, .53 the name server, .254 the router of the upstream.
// Clients are in 203.0.113.0/24 (Frankfurt) and 198.51.100.0/24 (New York); the client subnet 198.18.N.0/24 is located at
// colo N. The witnesses are in 192.0.2.0/24. With IPv6, every host also has 2001:db8:: followed by its IPv4 address.
//
// Upstreams peer directly, so a fault in one upstream affects only packets that pass through it. A colo with two uplinks sends
// each reply through the uplink on which the query arrived. Connections opened by a colo leave through its uplink to the
// destination's upstream. If the colo has no such uplink, they leave through its first uplink. Colos keep these routes even while
// an uplink drops everything, because a router notices a dead cable, but not a dead provider.
//
// All nodes use the clock of the host. Wrong clocks are tested in cluster and cmd/leeward/internal/node/daemon (TestDrainWithWrongClock).
package plan

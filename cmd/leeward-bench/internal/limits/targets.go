package limits

// Baseline is the release that the limits come from.
const Baseline = "0.5.0"

// Targets returns all targets: benchmark, figure, goal, the figure of the baseline, and its noise. "Goals and limits"
// in docs/internals/performance.md says how to measure a new baseline.
func Targets() []Target {
	return []Target{
		// Queries.
		{"static", "time ÷ gdnsd", 1.10, 0.97, 0.08},
		{"zipf", "time ÷ gdnsd", 1.10, 1.01, 0.08},
		{"one-name", "time ÷ gdnsd", 1.10, 1.03, 0.08},
		{"steered", "time ÷ gdnsd", 1.05, 1.12, 0.10},
		{"steered", "time ÷ leeward static", 1.10, 1.16, 0.12},
		{"steered-ecs", "time ÷ gdnsd", 1.15, 0.97, 0.10},
		{"steered-ecs", "time ÷ leeward static", 1.10, 1.11, 0.12},
		{"nxdomain", "time ÷ gdnsd", 1.12, 1.10, 0.08},
		{"referral", "time ÷ gdnsd", 1.15, 0.91, 0.08},
		{"large", "time ÷ gdnsd", 1.00, 1.03, 0.08},
		{"tcp-once", "time ÷ gdnsd", 1.25, 1.52, 0.25},
		{"tcp-pipelined", "time ÷ gdnsd", 0.15, 0.11, 0.03},
		{"tls", "one query at a time ÷ nsd", 1.00, 0.72, 0.15},
		{"tls", "pipelined queries ÷ nsd", 1.00, 0.11, 0.04},
		{"do", "time ÷ knot", 1.00, 0.73, 0.14},
		{"signing", "time ÷ nsd", 1.00, 0.61, 0.10},
		{"signing-steered", "time ÷ leeward static", 1.15, 1.29, 0.15},

		// Policies.
		{"policies", "failover ÷ nearest", 1.15, 1.00, 0.12},
		{"policies", "weighted ÷ nearest", 1.15, 1.23, 0.12},
		{"policies", "spread ÷ nearest", 1.15, 1.21, 0.12},
		{"policies", "all ÷ nearest", 1.15, 1.30, 0.12},
		{"policies", "none ÷ nearest", 1.15, 1.07, 0.12},
		{"policies", "nearest of two ÷ nearest", 1.15, 0.99, 0.12},
		{"policies", "count of two ÷ nearest", 1.15, 1.31, 0.12},
		{"policies", "pinned ÷ nearest", 1.15, 1.25, 0.12},
		{"policies", "closed ÷ nearest", 1.15, 0.99, 0.12},
		{"policies", "fallback ÷ nearest", 1.15, 1.01, 0.12},
		{"policies", "weighted ÷ gdnsd", 1.05, 1.27, 0.12},
		{"policies", "spread ÷ gdnsd", 1.05, 1.25, 0.12},
		{"policies", "all ÷ gdnsd", 1.05, 1.37, 0.12},

		// Fixed rates. The slowest queries vary severalfold between runs.
		{"half-idle", "time ÷ gdnsd", 1.20, 1.19, 0.12},
		{"half-idle", "p99 ÷ gdnsd", 1.50, 1.19, 1.00},
		{"tail", "p99.9 ÷ leeward", 2.00, 4.87, 5.00},
		{"xdp", "static at 40000/s ÷ gdnsd", 0.35, 0.24, 0.06},
		{"xdp", "static at 60000/s ÷ gdnsd", 0.35, 0.25, 0.06},
		{"xdp", "steered at 40000/s ÷ gdnsd", 0.35, 0.31, 0.06},
		{"xdp", "steered at 60000/s ÷ gdnsd", 0.25, 0.28, 0.06},
		{"xdp", "weights at 60000/s ÷ gdnsd", 0.35, 0.29, 0.06},
		{"xdp", "pins at 60000/s ÷ gdnsd", 0.35, 0.29, 0.06},
		{"xdp", "ramp at 60000/s ÷ gdnsd", 0.35, 0.29, 0.06},

		// Probes.
		{"probes", "time ÷ gdnsd", 1.50, 1.15, 0.15},
		{"addresses", "time to leave ÷ interval", 1.60, 0.86, 0.50},

		// Loading.
		{"names", "start ÷ knot", 1.00, 1.11, 0.35},
		{"names", "memory ÷ gdnsd", 1.25, 1.24, 0.05},
		{"edit", "time ÷ knot", 0.65, 0.64, 0.20},
		{"zones", "start ÷ nsd", 0.80, 1.61, 0.60},
		{"zones", "memory ÷ nsd", 0.60, 0.74, 0.12},
		{"growth", "check ÷ start of nsd", 33, 5.96, 3.00},
		{"growth", "secondary ÷ start of nsd", 33, 29.18, 15},
		{"database", "additional time ÷ start of gdnsd", 4.00, 1.74, 0.70},
		{"database", "additional MiB", 40, -7, 15},

		// Go benchmarks. They do not take turns with the library as quickly as servers do, so they have more noise.
		{"answer", "static ÷ miekg/dns", 0.33, 0.22, 0.22},
		{"answer", "steered ÷ miekg/dns", 0.33, 0.41, 0.41},
		{"answer", "steered-ecs ÷ miekg/dns", 0.33, 0.54, 0.41},
		{"answer", "failover ÷ nearest", 1.15, 1.03, 0.50},
		{"answer", "weighted ÷ nearest", 1.15, 1.02, 0.50},
		{"answer", "count ÷ nearest", 1.15, 1.33, 0.50},
		{"answer", "pinned ÷ nearest", 1.15, 1.42, 0.50},
		{"answer", "checked ÷ nearest", 1.15, 1.32, 0.50},
		{"answer", "all ÷ nearest", 1.15, 1.19, 0.50},
		{"answer", "none ÷ nearest", 1.15, 0.56, 0.50},
		{"answer", "closed ÷ nearest", 1.15, 0.85, 0.50},
		{"answer", "fallback ÷ nearest", 1.15, 0.93, 0.50},
		{"answer", "allocations", 0, 0, 0},
		{"limit", "below ÷ miekg/dns", 0.08, 0.03, 0.03},
		{"reload", "anew ÷ miekg/dns", 0.36, 0.21, 0.18},
		{"reload", "next ÷ miekg/dns", 0.36, 0.06, 0.05},
		{"verdict", "1_zones ÷ miekg/dns", 830, 241, 200},
		{"verdict", "10000_zones ÷ miekg/dns", 830, 538, 400},
	}
}

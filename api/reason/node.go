package reason

// Reason codes for what a node reports about itself, in the attributes that end in .trouble.
const (
	StateUnsaved = Args1[error]("state-unsaved")
	Orphans      = Args4[int, string, int, []string]("orphans") // containers, their jobs, how many are named, names

	EdgeNotStarted     = Args2[error, string]("edge-not-started")                // error, log file
	EdgeNotReplaced    = Args2[error, string]("edge-not-replaced")               // error, log file
	EdgePortTaken      = Args2[string, string]("edge-port-taken")                // port, error
	EdgeLacks          = Args1[string]("edge-lacks")                             // connections, flows, memory or ports
	RangeOverlaps      = Args4[string, string, string, string]("range-overlaps") // range, route, device, free range
	ForwardingOff      = Plain("forwarding-off")
	BridgeIsUnfiltered = Plain("bridge-unfiltered")

	WritersFrozen = Args1[string]("writers-frozen") // volumes
	LeaseProcess  = Args1[error]("lease-process")
	LeaseEnded    = Plain("lease-ended")

	NoServiceNames  = Args1[Reason]("no-service-names")  // cause
	Unprotected     = Args1[Reason]("unprotected")       // cause
	NoInstanceStart = Args1[Reason]("no-instance-start") // cause
	AgentNotRoot    = Plain("agent-not-root")
	NeedsNetAdmin   = Args1[error]("needs-net-admin")
	NeedsNftables   = Args1[error]("needs-nftables")
	EngineRootless  = Plain("engine-rootless")
	EngineElsewhere = Plain("engine-elsewhere")
	BridgeElsewhere = Plain("bridge-elsewhere")
	FirewallBlocks  = Args2[string, string]("firewall-blocks") // bridge, gateway
)

// Of returns a string that holds a reason, or else wraps its text. A node may report an error as it has got it.
func Of(s string) Reason {
	if r, ok := As(s); ok {
		return r
	}
	return FromText(s)
}

package raftnode

import "time"

// Timing contains Raft's timeouts.
type Timing struct {
	Heartbeat, Election, Lease, Commit time.Duration
}

// LANTiming returns timeouts for servers in one data center. They replace a failed leader in about 0.9 s. The lease is
// shorter than the election timeout, so that a disconnected leader stops before another one is elected. multiplier
// extends the timeouts for slow networks and machines; less than 1 counts as 1. Commit is only a fallback for the
// announcer.
func LANTiming(multiplier int) Timing {
	m := time.Duration(max(1, multiplier))
	return Timing{Heartbeat: 400 * time.Millisecond * m, Election: 400 * time.Millisecond * m,
		Lease: 300 * time.Millisecond * m, Commit: 200 * time.Millisecond}
}

// DevTiming returns timeouts for a server that is always alone. It elects itself immediately (see Node.campaign), and
// there are no other servers whose failure it must detect. Long timeouts save CPU time.
func DevTiming() Timing {
	return Timing{Heartbeat: time.Second, Election: time.Second, Lease: time.Second, Commit: time.Second}
}

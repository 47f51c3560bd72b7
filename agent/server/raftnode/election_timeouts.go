package raftnode

import "time"

// Timing contains Raft's timeouts.
type Timing struct {
	Heartbeat, Election, Lease, Commit time.Duration
}

// LANTiming returns timeouts for servers in a single datacenter, where failover takes about 0.9s. The lease is shorter
// than the election timeout so that a partitioned leader steps down before a new one is elected. The multiplier (at
// least 1) scales the timeouts for slow networks and machines. The commit timeout is only a fallback for
// commitNotifier.
func LANTiming(multiplier int) Timing {
	m := time.Duration(max(1, multiplier))
	return Timing{Heartbeat: 400 * time.Millisecond * m, Election: 400 * time.Millisecond * m,
		Lease: 300 * time.Millisecond * m, Commit: 200 * time.Millisecond}
}

// DevTiming returns timeouts for a standalone server. It elects itself immediately (see Node.campaign) and has no peers
// to monitor, so it can use long timeouts to save CPU.
func DevTiming() Timing {
	return Timing{Heartbeat: time.Second, Election: time.Second, Lease: time.Second, Commit: time.Second}
}

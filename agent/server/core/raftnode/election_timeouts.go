package raftnode

import "time"

// Timing contains Raft's timeouts.
type Timing struct {
	Heartbeat, Election, Lease, Commit time.Duration
}

// ClusterTiming returns timeouts with which a leader survives a pause of two seconds: Raft sends a heartbeat at least
// every fifth of the timeout. They only matter if the leader is silent, because watchLeaderExit replaces a crashed one
// at once. Reads are verified with a majority, so nothing relies on the lease. The multiplier (at least 1) scales the
// timeouts. The commit timeout is only a fallback for commitNotifier.
func ClusterTiming(multiplier int) Timing {
	silence := 2500 * time.Millisecond * time.Duration(max(1, multiplier))
	return Timing{Heartbeat: silence, Election: silence, Lease: silence, Commit: 200 * time.Millisecond}
}

// DevTiming returns timeouts for a standalone server. It elects itself immediately (see Node.campaign) and has no peers
// to monitor, so it can use long timeouts to save CPU.
func DevTiming() Timing {
	return Timing{Heartbeat: time.Second, Election: time.Second, Lease: time.Second, Commit: time.Second}
}

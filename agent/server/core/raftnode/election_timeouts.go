package raftnode

import "time"

// Timing contains Raft's timeouts.
type Timing struct {
	Heartbeat, Election, Lease, Commit time.Duration
}

// ClusterTiming returns timeouts that let a leader pause for two seconds. The multiplier (at least 1) scales them. They
// only matter if the leader is silent, because watchLeaderExit replaces a crashed leader at once.
func ClusterTiming(multiplier int) Timing {
	silence := 2500 * time.Millisecond * time.Duration(max(1, multiplier))
	return Timing{
		Heartbeat: silence, // Raft sends at least five heartbeats in this time.
		Election:  silence,
		Lease:     silence,                // Nothing relies on the lease, because a majority verifies each read.
		Commit:    200 * time.Millisecond, // This is only a fallback for commitNotifier.
	}
}

// DevTiming returns timeouts for a standalone server. It elects itself immediately (see Node.campaign) and has no peers
// to monitor, so it can use long timeouts to save CPU.
func DevTiming() Timing {
	return Timing{Heartbeat: time.Second, Election: time.Second, Lease: time.Second, Commit: time.Second}
}

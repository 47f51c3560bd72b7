// Package sessions tracks which nodes are connected to which servers. Each server has a Registry of its own sessions
// and a Reporter that sends them to the leader. The leader aggregates the reports in a Directory.
//
// None of this is replicated. Sessions survive a leader change, and the servers report them to the new leader within
// one round trip.
package sessions

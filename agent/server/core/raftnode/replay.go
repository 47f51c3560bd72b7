package raftnode

import "github.com/hashicorp/raft"

// HasReplayed reports whether a state with the given index has all that this server may have applied before its last
// start. Until there is a leader, a server only has its snapshot.
func (n *Node) HasReplayed(index uint64) bool {
	for at := min(n.lastAtStart, n.LastIndex()); at > index; at-- { // A leader may have cut the end off.
		var entry raft.Log
		if n.logs.GetLog(at, &entry) != nil {
			return true // It has been compacted, so a snapshot has it.
		}
		if entry.Type == raft.LogCommand {
			return false
		}
	}
	return true
}

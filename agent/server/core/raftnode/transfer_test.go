package raftnode

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestASilentFollowerIsOfferedTheLeadershipOnce(t *testing.T) {
	var a commitNotifier
	servers := []raft.Server{{ID: "self"}, {ID: "behind"}, {ID: "ahead"}, {ID: "new", Suffrage: raft.Nonvoter}}
	stores := func(id raft.ServerID, index uint64) {
		a.acknowledged(id, "", &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: index})
	}
	chooses := func(want raft.ServerID) {
		t.Helper()
		if to, _ := a.chooseSuccessor(servers); to.ID != want {
			t.Errorf("chose %q, want %q", to.ID, want)
		}
	}
	stores("behind", 5)
	stores("ahead", 6)
	stores("new", 7)
	chooses("ahead")
	chooses("behind")
	for range acknowledgmentsAfterTransfer {
		chooses("")
		stores("ahead", 0) // A heartbeat says nothing about the disk.
		stores("behind", 5)
	}
	chooses("behind")
}

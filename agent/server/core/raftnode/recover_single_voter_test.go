package raftnode

import (
	"errors"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"cube/api"
)

func TestRecover(t *testing.T) {
	dir := t.TempDir()
	n, err := Open(config(dir, "s1"))
	if err != nil {
		t.Fatal(err)
	}
	// The other two servers do not exist, so nobody can be elected.
	servers := []raft.Server{{ID: "s1", Address: address}, {ID: "s2", Address: "10.0.0.2:5556"},
		{ID: "s3", Address: "10.0.0.3:5556"}}
	if err := errors.Join(n.Bootstrap(servers), n.Close()); err != nil {
		t.Fatal(err)
	}
	peer, err := Recover(dir, hclog.NewNullLogger())
	if err != nil || peer.ID != "s1" || peer.Address != address {
		t.Fatalf("Recover returned %+v, %v", peer, err)
	}
	live(t, dir, "s1", func(n *Node) {
		if got := n.Servers(); len(got) != 1 || got[0].ID != "s1" {
			t.Errorf("servers are %v after the recovery", got)
		}
	})
	if _, err := Recover(t.TempDir(), hclog.NewNullLogger()); api.CodeOf(err) != api.CodeNotFound {
		t.Errorf("Recover in an empty directory returned %v", err)
	}
}

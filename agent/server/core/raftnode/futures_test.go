package raftnode

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

func TestFuturesEndWithTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, err := Open(config(t.TempDir(), "a"))
		if err == nil {
			err = n.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
		for range 30 { // Raft still queues half of them.
			for _, f := range []raft.Future{n.Apply(nil, 0), n.Barrier(0), n.VerifyLeader()} {
				if err := f.Error(); !errors.Is(err, raft.ErrRaftShutdown) {
					t.Fatalf("%T ends with %v", f, err)
				}
			}
		}
	})
}

package raftnode

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"cube/fsm"
	"cube/internal/test/waittest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const address = "10.0.0.1:5556"

func config(dir, id string) Config {
	nowhere := func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no network here") }
	return Config{Dir: dir, ID: id, Machine: fsm.New(), Stream: NewStream(address, nowhere), Timing: DevTiming(),
		Logger: hclog.NewNullLogger()}
}

// live opens a node, calls f when the node is the leader, and closes the node. If the node is new, it is bootstrapped
// first.
func live(t *testing.T, dir, id string, f func(n *Node)) {
	t.Helper()
	n, err := Open(config(dir, id))
	if err != nil {
		t.Fatal(err)
	}
	if !n.HadState {
		if err := n.Bootstrap([]raft.Server{{ID: raft.ServerID(id), Address: address}}); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	ran := make(chan error, 1)
	go func() { ran <- n.Run(ctx, func(time.Duration) {}) }()
	if !<-n.Leadership() {
		t.Fatal("lost leadership before gaining it")
	}
	if err := n.Barrier(0).Error(); err != nil {
		t.Fatal(err)
	}
	f(n)
	cancel()
	if err := <-ran; err != nil {
		t.Error(err)
	}
	if err := n.Close(); err != nil {
		t.Error(err)
	}
}

func apply(t *testing.T, n *Node, body fsm.Body) fsm.Result {
	t.Helper()
	b, err := (&fsm.Command{At: 1, Body: body}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	future := n.Apply(b, 0)
	if err := future.Error(); err != nil {
		t.Fatal(err)
	}
	return future.Response().(fsm.Result)
}

// used creates a data directory with a few entries.
func used(t *testing.T, dir, id string) {
	t.Helper()
	live(t, dir, id, func(n *Node) {
		if r := apply(t, n, &fsm.InitCluster{ClusterID: "c1"}); r.Err != nil {
			t.Fatal(r.Err)
		}
		for range 20 {
			if r := apply(t, n, &fsm.Reap{}); r.Err != nil {
				t.Fatal(r.Err)
			}
		}
	})
}

func TestRestart(t *testing.T) {
	dir := t.TempDir()
	used(t, dir, "s1")
	live(t, dir, "s1", func(n *Node) {
		if got := n.machine.Snapshot().ClusterID(); got != "c1" {
			t.Errorf("cluster ID is %q after a restart", got)
		}
		apply(t, n, &fsm.Reap{})
		if err := n.Raft.Snapshot().Error(); err != nil {
			t.Errorf("failed to take a snapshot: %v", err)
		}
	})
	live(t, dir, "s1", func(n *Node) {
		if got := n.machine.Snapshot().ClusterID(); got != "c1" {
			t.Errorf("cluster ID is %q after a restart from a snapshot", got)
		}
	})
}

// TestOnlyVoterElectsItselfAtOnce uses timeouts of an hour. A server that is the only voter must not wait for them,
// either after bootstrapping or after a restart.
func TestOnlyVoterElectsItselfAtOnce(t *testing.T) {
	dir := t.TempDir()
	for _, bootstrap := range []bool{true, false} {
		c := config(dir, "s1")
		c.Timing = Timing{Heartbeat: time.Hour, Election: time.Hour, Lease: time.Hour, Commit: time.Hour}
		n, err := Open(c)
		if err != nil {
			t.Fatal(err)
		}
		if bootstrap {
			if err := n.Bootstrap([]raft.Server{{ID: "s1", Address: address},
				{ID: "s2", Address: "10.0.0.2:5556", Suffrage: raft.Nonvoter}}); err != nil {
				t.Fatal(err)
			}
		}
		select {
		case <-n.Leadership():
		case <-time.After(10 * time.Second):
			t.Errorf("no leader (bootstrap: %t)", bootstrap)
		}
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestDamagedEntryStopsServer(t *testing.T) {
	good, err := (&fsm.Command{At: 1, Body: &fsm.InitCluster{ClusterID: "c1"}}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	bad := bytes.Clone(good)
	bad[len(bad)-1] ^= 1
	var failed []error
	a := newAdapter(fsm.New(), func(err error) { failed = append(failed, err) }, nil)
	results := a.ApplyBatch([]*raft.Log{
		{Index: 3, Type: raft.LogCommand, Data: bad},
		{Index: 4, Type: raft.LogCommand, Data: good},
	})
	for i, r := range results {
		if r.(fsm.Result).Err == nil {
			t.Errorf("entry %d was applied", i)
		}
	}
	if len(failed) != 1 || !strings.Contains(failed[0].Error(), "entry 3") || !errors.Is(failed[0], fsm.ErrDamaged) {
		t.Errorf("got errors %v", failed)
	}
	if got := a.machine.Snapshot().ClusterID(); got != "" {
		t.Errorf("applied an entry after the damaged one: cluster ID is %q", got)
	}
	if _, err := a.Snapshot(); err == nil {
		t.Error("took a snapshot after the damaged entry")
	}
}

// TestFatalErrorEndsRun checks that Run returns the first fatal error.
func TestFatalErrorEndsRun(t *testing.T) {
	n, err := Open(config(t.TempDir(), "s1"))
	if err != nil {
		t.Fatal(err)
	}
	n.fail(errors.New("disk hangs"))
	n.fail(errors.New("and more")) // ignored
	if err := n.Run(context.Background(), func(time.Duration) {}); err == nil || err.Error() != "disk hangs" {
		t.Errorf("Run returned %v", err)
	}
	if err := n.Close(); err != nil {
		t.Error(err)
	}
}

var _ raft.StableStore = (*watchedStore)(nil)
var _ raft.WithPreVote = (*guardedTransport)(nil)

func TestSnapshotFollowsTheSwitch(t *testing.T) {
	dir := t.TempDir()
	live(t, dir, "s1", func(n *Node) {
		apply(t, n, &fsm.InitCluster{ClusterID: "c1"})
		apply(t, n, &fsm.RaiseFSMVersion{Version: 1})
		switched := apply(t, n, &fsm.RaiseFSMVersion{Version: fsm.LatestVersion}).Index
		waittest.Eventually(t, "a snapshot covers the switch", time.Minute, func() error {
			snapshots, err := n.store.snaps.List()
			if err != nil || len(snapshots) != 1 || snapshots[0].Index < switched {
				return fmt.Errorf("got %v, %v", snapshots, err)
			}
			return nil
		})
	})
}

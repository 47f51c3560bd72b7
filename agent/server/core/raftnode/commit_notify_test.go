package raftnode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"cube/fsm"
)

// TestCommitNotifications checks what the leader in term 2 announces after a series of responses and applied entries.
func TestCommitNotifications(t *testing.T) {
	entries := func(last uint64) []*raft.Log { return []*raft.Log{{Index: last, Term: 2}} }
	type acks = raft.AppendEntriesRequest
	tests := []struct {
		story string
		steps []any // responses from follower f, and applied entries
		want  string
	}{
		{"entry stored before it is committed", []any{
			acks{Term: 2, Entries: entries(7), LeaderCommitIndex: 6}, &raft.Log{Index: 7, Term: 2}}, "f:7/2"},
		{"entry stored after it is committed", []any{
			&raft.Log{Index: 7, Term: 2}, acks{Term: 2, Entries: entries(7), LeaderCommitIndex: 6}}, "f:7/2"},
		{"already told with entries", []any{
			&raft.Log{Index: 7, Term: 2}, acks{Term: 2, Entries: entries(8), LeaderCommitIndex: 7}}, ""},
		{"already told without entries", []any{
			&raft.Log{Index: 7, Term: 2}, acks{Term: 2, PrevLogEntry: 7, PrevLogTerm: 2, LeaderCommitIndex: 7}}, ""},
		{"entry not stored", []any{
			acks{Term: 2, Entries: entries(6), LeaderCommitIndex: 5}, &raft.Log{Index: 7, Term: 2}}, ""},
		{"told before the entry was stored", []any{
			&raft.Log{Index: 7, Term: 2}, acks{Term: 2, Entries: entries(5), LeaderCommitIndex: 7},
			acks{Term: 2, Entries: entries(7), LeaderCommitIndex: 6}}, "f:7/2"},
		{"entry of an earlier term", []any{
			acks{Term: 2, Entries: entries(7)}, &raft.Log{Index: 6, Term: 1}}, "f:6/1"},
		{"heartbeat", []any{
			&raft.Log{Index: 7, Term: 2}, acks{Term: 2}}, ""},
		{"entry stored in an earlier term", []any{
			acks{Term: 1, Entries: entries(7)}, acks{Term: 2, Entries: entries(3)}, &raft.Log{Index: 7, Term: 2}}, ""},
		{"late response of an earlier term", []any{
			acks{Term: 2, Entries: entries(3)}, acks{Term: 1, Entries: entries(7)}, &raft.Log{Index: 7, Term: 2}}, ""},
		{"one notification per commit", []any{
			acks{Term: 2, Entries: entries(9)}, &raft.Log{Index: 7, Term: 2}, acks{Term: 2, Entries: entries(9)},
			&raft.Log{Index: 8, Term: 2}}, "f:7/2 f:8/2"},
	}
	for _, test := range tests {
		t.Run(test.story, func(t *testing.T) {
			got := ""
			a := &commitNotifier{send: func(id raft.ServerID, _ raft.ServerAddress, r *raft.AppendEntriesRequest,
				resp *raft.AppendEntriesResponse) error {
				if len(r.Entries) > 0 || r.LeaderCommitIndex != r.PrevLogEntry || r.Term != 2 {
					t.Errorf("invalid notification %+v", r)
				}
				got += fmt.Sprintf(" %s:%d/%d", id, r.PrevLogEntry, r.PrevLogTerm)
				resp.Success = true
				return nil
			}}
			for _, step := range test.steps {
				switch s := step.(type) {
				case acks:
					a.acknowledged("f", "follower", &s)
				case *raft.Log:
					a.applied(s)
				}
				a.sending.Wait()
			}
			if test.want != "" {
				test.want = " " + test.want
			}
			if got != test.want {
				t.Errorf("announced%s, want%s", got, test.want)
			}
		})
	}
}

// TestCommitNotificationsAreSafe lets two followers store entries, and respond or fail, in random order. A follower
// must never be told that an entry is committed if it has not stored that entry. At the end, each follower must know
// the latest committed entry that it has.
func TestCommitNotificationsAreSafe(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		has, told := map[raft.ServerID]uint64{}, map[raft.ServerID]uint64{}
		fails := false
		var mu sync.Mutex // followers are told concurrently
		a := &commitNotifier{send: func(id raft.ServerID, _ raft.ServerAddress, r *raft.AppendEntriesRequest,
			resp *raft.AppendEntriesResponse) error {
			mu.Lock()
			defer mu.Unlock()
			if r.PrevLogEntry > has[id] {
				t.Errorf("follower %s has entry %d, but was told that %d is committed", id, has[id], r.PrevLogEntry)
			}
			if fails {
				return errors.New("no answer")
			}
			resp.Success = true
			told[id] = max(told[id], r.LeaderCommitIndex)
			return nil
		}}
		committed := uint64(1)
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			id := rapid.SampledFrom([]raft.ServerID{"f", "g"}).Draw(t, "follower")
			if rapid.Bool().Draw(t, "acknowledges") {
				last := has[id] + rapid.Uint64Range(0, 3).Draw(t, "entries")
				r := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: has[id],
					LeaderCommitIndex: rapid.Uint64Range(0, committed).Draw(t, "told")}
				if last > has[id] {
					r.Entries = []*raft.Log{{Index: last, Term: 2}}
				}
				has[id] = last
				told[id] = max(told[id], min(r.LeaderCommitIndex, last))
				a.acknowledged(id, "", r)
			} else {
				committed += rapid.Uint64Range(0, 2).Draw(t, "committed")
				a.applied(&raft.Log{Index: committed, Term: 2})
			}
			a.sending.Wait()
			fails = rapid.Bool().Draw(t, "fails")
		}
		fails = false
		a.applied(&raft.Log{Index: committed, Term: 2})
		a.sending.Wait()
		for id := range has {
			if has[id] >= committed && told[id] < committed {
				t.Errorf("follower %s has entry %d and was told %d, but %d is committed", id, has[id], told[id],
					committed)
			}
		}
	})
}

// TestFollowersLearnOfCommitsAtOnce sets Timing.Commit to an hour, so that followers depend on notifications.
func TestFollowersLearnOfCommitsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var servers []raft.Server
		nodes, streams := map[string]*Node{}, map[string]*Stream{}
		dial := func(_ context.Context, address, _ string) (net.Conn, error) {
			near, far := net.Pipe()
			go streams[address].Deliver(far) // ends with the stream
			return near, nil
		}
		for _, id := range []string{"s1", "s2", "s3"} {
			servers = append(servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
			streams[id] = NewStream(id, dial)
		}
		for id, stream := range streams {
			c := config(t.TempDir(), id)
			c.Stream, c.Timing = stream, ClusterTiming(1)
			c.Timing.Commit = time.Hour
			n, err := Open(c)
			if err != nil {
				t.Fatal(err)
			}
			nodes[id] = n
			defer func() {
				if err := n.Close(); err != nil {
					t.Error(err)
				}
				stream.Close()
			}()
		}
		if err := nodes["s1"].Bootstrap(servers); err != nil {
			t.Fatal(err)
		}
		leaders := make(chan *Node)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for _, n := range nodes {
			go func() { // ends with ctx
				select {
				case <-n.Leadership():
					leaders <- n
				case <-ctx.Done():
				}
			}()
		}
		leader := <-leaders
		apply(t, leader, &fsm.InitCluster{ClusterID: "c1"})
		for range 10 {
			time.Sleep(time.Second)
			apply(t, leader, &fsm.Reap{})
			synctest.Wait()
			for id, n := range nodes {
				if got, want := n.machine.Snapshot().Index(), leader.machine.Snapshot().Index(); got != want {
					t.Errorf("server %s is at index %d, but the leader at %d", id, got, want)
				}
			}
		}
	})
}

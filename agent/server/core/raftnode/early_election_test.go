package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// TestRefusesConnections checks that a leader counts as gone only if its address refuses connections. A dying process
// may first accept or reset some. A slow or disconnected server is not gone.
func TestRefusesConnections(t *testing.T) {
	refused := fmt.Errorf("dial: %w", syscall.ECONNREFUSED)
	reset := fmt.Errorf("dial: %w", syscall.ECONNRESET)
	for _, c := range []struct {
		name    string
		answers []error // results of the dials; the last one repeats
		gone    bool
		dials   int
	}{
		{"refuses connections", []error{refused}, true, 1},
		{"accepts connections", []error{nil}, false, 1},
		{"dying process", []error{reset, io.EOF, refused}, true, 3},
		{"restarting", []error{reset, nil}, false, 2},
		{"invalid response", []error{errors.New("not cube")}, false, dialAttempts},
		{"no response", []error{context.DeadlineExceeded}, false, dialAttempts},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dials := 0
				n := &Node{stream: NewStream("self", func(_ context.Context, address, id string) (net.Conn, error) {
					if address != "leader:1" || id != "l" {
						t.Errorf("dialed %s %s", address, id)
					}
					err := c.answers[min(dials, len(c.answers)-1)]
					dials++
					if err != nil {
						return nil, err
					}
					near, far := net.Pipe()
					far.Close()
					return near, nil
				})}
				if gone := n.refusesConnections(t.Context(), "leader:1", "l"); gone != c.gone || dials != c.dials {
					t.Errorf("gone: %v after %d dials, want %v after %d", gone, dials, c.gone, c.dials)
				}
			})
		})
	}
}

// TestOnlyIncomingConnectionsCount checks that a closed outgoing connection is ignored, because that can have many
// causes.
func TestOnlyIncomingConnectionsCount(t *testing.T) {
	for _, accepted := range []bool{true, false} {
		s := NewStream("self", nil)
		near, far := net.Pipe()
		conn, err := s.track(near, accepted)
		if err != nil {
			t.Fatal(err)
		}
		far.Close()
		conn.Close()
		if missed := len(s.lost) == 1; missed != accepted {
			t.Errorf("accepted is %v, but signalled is %v", accepted, missed)
		}
		s.Close()
	}
}

// TestServersBehindComeLast checks that a server without an entry from the leader's term comes after the others.
func TestServersBehindComeLast(t *testing.T) {
	dir := t.TempDir()
	open := func() *Node {
		t.Helper()
		n, err := Open(config(dir, "s1"))
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	n := open()
	var servers []raft.Server
	for _, id := range []raft.ServerID{"s1", "s2", "s3"} {
		servers = append(servers, raft.Server{ID: id, Address: raft.ServerAddress(id), Suffrage: raft.Voter})
	}
	if err := n.Bootstrap(servers); err != nil {
		t.Fatal(err)
	}
	if rank := n.electionRank("s2"); rank != 0 {
		t.Errorf("the first of two successors has turn %d, want 0", rank)
	}
	if rank := n.electionRank("s1"); rank != -1 {
		t.Errorf("the leader has turn %d, want -1", rank)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	// Simulate a server that missed an election while disconnected and has only received a heartbeat since.
	s, err := openStore(dir, "s1", false, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	if err := s.bolt.SetUint64([]byte("CurrentTerm"), 100); err != nil {
		t.Fatal(err)
	}
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	n = open()
	if rank := n.electionRank("s2"); rank != 2 {
		t.Errorf("a server that is behind has turn %d, want 2", rank)
	}
	if err := n.Close(); err != nil {
		t.Error(err)
	}
}

// Closing a probe wakes the other server, which probes back if it takes this one for the leader.
func TestProbesOfALivingServerAreSpaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Node{stream: NewStream("a", func(context.Context, string, string) (net.Conn, error) {
			conn, _ := net.Pipe()
			return conn, nil
		})}
		start := time.Now()
		if refused := n.refusesConnections(t.Context(), "b", "b"); refused || time.Since(start) < dialPause {
			t.Errorf("the probe returned %v after %s", refused, time.Since(start))
		}
	})
}

// If the candidate's log is behind, the other server needs its pre-vote.
func TestCandidateForgetsASilentLeader(t *testing.T) {
	n, err := Open(config(t.TempDir(), "s1"))
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if err := n.Bootstrap([]raft.Server{{ID: "s1", Address: "s1"}, {ID: "s2", Address: "s2"}}); err != nil {
		t.Fatal(err)
	}
	await := func(what string, holds func() bool) {
		t.Helper()
		for start := time.Now(); !holds(); time.Sleep(time.Millisecond) {
			if time.Since(start) > time.Minute {
				t.Fatalf("timed out waiting until %s", what)
			}
		}
	}
	header := raft.RPCHeader{ProtocolVersion: n.config.ProtocolVersion, ID: []byte("s2"), Addr: []byte("s2")}
	await("the candidate has a leader", func() bool {
		answer := make(chan raft.RPCResponse, 1)
		n.startElection()
		n.transport.enqueue(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: header, Term: n.CurrentTerm()},
			RespChan: answer})
		<-answer
		return n.State() == raft.Candidate && n.Leader() != ""
	})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { n.Run(ctx, func(time.Duration) {}) })
	await("it has forgotten the leader", func() bool { return n.Leader() == "" })
}

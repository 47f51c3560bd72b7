package raftnode

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// TestHeartbeatsOfOtherTerms checks the fix for hashicorp/raft #695: a heartbeat from another term must go through the
// main loop, because only the main loop may change the term.
func TestHeartbeatsOfOtherTerms(t *testing.T) {
	var server *Stream
	dial := func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go server.Deliver(far)
		return near, nil
	}
	server = NewStream("server", dial)
	client := NewStream("client", dial)
	s, c := newTransport(server, hclog.NewNullLogger()), newTransport(client, hclog.NewNullLogger())
	defer s.Close()
	defer c.Close()

	const current = 7
	s.setTerm(func() uint64 { return current })
	var fast atomic.Int32
	s.SetHeartbeatHandler(func(rpc raft.RPC) {
		fast.Add(1)
		rpc.Respond(&raft.AppendEntriesResponse{Term: current, Success: true}, nil)
	})
	slow := make(chan uint64, 1)
	ctx, cancel := context.WithCancel(context.Background())
	loop := make(chan struct{})
	go func() { // acts as raft's main loop
		defer close(loop)
		for {
			select {
			case rpc := <-s.Consumer():
				slow <- rpc.Command.(*raft.AppendEntriesRequest).Term
				rpc.Respond(&raft.AppendEntriesResponse{Term: current}, nil)
			case <-ctx.Done():
				return
			}
		}
	}()
	defer func() { cancel(); <-loop }()

	beat := func(term uint64) {
		t.Helper()
		req := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("c"),
			Addr: []byte("client")}, Term: term}
		if err := c.AppendEntries("s", "server", req, new(raft.AppendEntriesResponse)); err != nil {
			t.Fatal(err)
		}
	}
	beat(current)
	if fast.Load() != 1 || len(slow) != 0 {
		t.Errorf("a heartbeat of the current term did not bypass the main loop")
	}
	for _, term := range []uint64{current - 1, current + 1} {
		beat(term)
		if fast.Load() != 1 || len(slow) != 1 || <-slow != term {
			t.Errorf("a heartbeat of term %d in term %d bypassed the main loop", term, current)
		}
	}
}

// TestEntriesWaitForFollower checks that failed entries are retried as soon as a heartbeat succeeds.
func TestEntriesWaitForFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		away := true
		var server *Stream
		dial := func(context.Context, string, string) (net.Conn, error) {
			if away {
				return nil, errors.New("connection refused")
			}
			near, far := net.Pipe()
			go server.Deliver(far)
			return near, nil
		}
		server = NewStream("server", dial)
		s, c := newTransport(server, hclog.NewNullLogger()),
			newTransport(NewStream("client", dial), hclog.NewNullLogger())
		defer s.Close()
		defer c.Close()
		s.setTerm(func() uint64 { return 1 })
		s.SetHeartbeatHandler(func(rpc raft.RPC) {
			rpc.Respond(&raft.AppendEntriesResponse{Term: 1, Success: true},
				nil)
		})

		header := raft.RPCHeader{ProtocolVersion: 3, ID: []byte("c"), Addr: []byte("client")}
		beat := func() error {
			return c.AppendEntries("s", "server", &raft.AppendEntriesRequest{RPCHeader: header, Term: 1},
				new(raft.AppendEntriesResponse))
		}
		answered := make(chan error, 1)
		send := func() {
			go func() {
				answered <- c.AppendEntries("s", "server",
					&raft.AppendEntriesRequest{RPCHeader: header, Term: 1, PrevLogEntry: 1, PrevLogTerm: 1},
					new(raft.AppendEntriesResponse))
			}()
		}
		pending := func() bool {
			synctest.Wait()
			return len(answered) == 0
		}

		send()
		if err := beat(); err == nil || !pending() {
			t.Fatalf("the entries did not wait, or a heartbeat reached an unreachable server: %v", err)
		}
		time.Sleep(reconnectWait / 2)
		away = false
		if err := beat(); err != nil || pending() {
			t.Fatalf("the entries still wait after a heartbeat (error %v)", err)
		}
		if err := <-answered; err == nil {
			t.Error("entries reached an unreachable server")
		}

		away = true
		c.NetworkTransport.CloseStreams()
		send()
		if !pending() {
			t.Fatal("the entries did not wait a second time")
		}
		time.Sleep(reconnectWait)
		if pending() {
			t.Fatal("the entries wait forever for a follower that does not come back")
		}
		<-answered
		send()
		if !pending() {
			t.Fatal("the entries did not wait a third time")
		}
		c.reconnects.close()
		if pending() {
			t.Fatal("the entries still wait after close, so raft could not shut down")
		}
		<-answered
		send()
		if pending() {
			t.Fatal("entries wait in a closed transport")
		}
		<-answered
	})
}

func TestVoteReachesARestartedServer(t *testing.T) {
	reachesARestartedServer(t, &raft.RequestVoteResponse{}, func(c *guardedTransport) error {
		return c.RequestVote("s", "server", &raft.RequestVoteRequest{}, new(raft.RequestVoteResponse))
	})
}

func TestEntriesReachARestartedServer(t *testing.T) {
	reachesARestartedServer(t, &raft.AppendEntriesResponse{}, func(c *guardedTransport) error {
		return c.appendEntries("s", "server", &raft.AppendEntriesRequest{}, new(raft.AppendEntriesResponse))
	})
}

func reachesARestartedServer(t *testing.T, response any, request func(*guardedTransport) error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	var server *Stream
	dial := func(context.Context, string, string) (net.Conn, error) {
		near, dialErr := net.Dial("tcp", listener.Addr().String())
		far, acceptErr := listener.Accept()
		go server.Deliver(far)
		return near, errors.Join(dialErr, acceptErr)
	}
	candidate := newTransport(NewStream("candidate", dial), hclog.NewNullLogger())
	defer candidate.Close()
	for restarts := range 2 {
		server = NewStream("server", dial)
		voter := newTransport(server, hclog.NewNullLogger())
		go func() {
			rpc := <-voter.Consumer()
			rpc.Respond(response, nil)
		}()
		if err := request(candidate); err != nil {
			t.Errorf("no response after %d restarts: %v", restarts, err)
		}
		voter.Close()
	}
}

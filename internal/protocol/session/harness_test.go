package session

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"cube/api"
	"cube/internal/test/memnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	nodeIP   = "10.0.0.1"
	serverIP = "10.0.0.2"
	rpcAddr  = serverIP + ":5556"
)

var node = Hello{ClusterID: "c1", Role: api.RoleClient, Sender: "n1", Incarnation: 7, Target: "s1"}

// wire is a pair of connected hosts, one of which listens on the RPC port.
type wire struct {
	net *memnet.Network
	lis net.Listener
}

func newWire(t *testing.T) *wire {
	t.Helper()
	n := memnet.New(1)
	l, err := n.Host(serverIP).Listen(":5556")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return &wire{n, l}
}

// calls connects the hosts and serves calls on both sides.
func (w *wire) calls(t *testing.T, onNode, onServer Handler) (dialled, taken *Session) {
	t.Helper()
	incoming := w.accept(t.Context(), nil)
	dialled, err := Dial(t.Context(), w.dial(t), node)
	if err != nil {
		t.Fatal(err)
	}
	taken = (<-incoming).in.Session
	var serving sync.WaitGroup
	serving.Go(func() { dialled.Serve(t.Context(), onNode) })
	serving.Go(func() { taken.Serve(t.Context(), onServer) })
	t.Cleanup(func() {
		dialled.Close()
		taken.Close()
		serving.Wait()
	})
	return dialled, taken
}

func (w *wire) dial(t *testing.T) net.Conn {
	t.Helper()
	c, err := w.net.Host(nodeIP).Dial(t.Context(), rpcAddr)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// accept accepts the next connection.
func (w *wire) accept(ctx context.Context, check func(Hello) error) <-chan accepted {
	out := make(chan accepted, 1)
	go func() {
		conn, err := w.lis.Accept()
		if err != nil {
			out <- accepted{nil, err}
			return
		}
		in, err := Accept(ctx, conn, check)
		out <- accepted{in, err}
	}()
	return out
}

// sessions connects the hosts and serves both sides.
func (w *wire) sessions(t *testing.T, onNode, onServer http.Handler) (dialled, taken *Session) {
	t.Helper()
	incoming := w.accept(t.Context(), func(h Hello) error { return h.Admit("c1", "s1") })
	dialled, err := Dial(t.Context(), w.dial(t), node)
	if err != nil {
		t.Fatal(err)
	}
	in := <-incoming
	if in.err != nil {
		t.Fatal(in.err)
	}
	taken = in.in.Session
	var serving sync.WaitGroup
	serving.Go(func() { dialled.Serve(t.Context(), Handler{HTTP: onNode}) })
	serving.Go(func() { taken.Serve(t.Context(), Handler{HTTP: onServer}) })
	t.Cleanup(func() {
		dialled.Close()
		taken.Close()
		serving.Wait()
	})
	return dialled, taken
}

type accepted struct {
	in  *Incoming
	err error
}

// get sends a request and returns the body of the response.
func get(ctx context.Context, s *Session, path string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, "GET", "http://peer"+path, nil)
	if err != nil {
		return "", err
	}
	resp, err := s.Transport().RoundTrip(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return string(b), err
}

// named responds with its name and the sender.
func named(name string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h, _ := From(r.Context())
		fmt.Fprintf(w, "%s to %s %s", name, h.Role, h.Sender)
	})
}

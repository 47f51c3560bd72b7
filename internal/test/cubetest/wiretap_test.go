//go:build !race

package cubetest

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"maps"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"cube/api"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/session"
	"cube/internal/test/cost"
)

// wiretap counts all that agents send to each other. It has their keys, so it can sit in the middle of each TLS
// connection and read the frames. No message can go around it, and the agents need no code for it.
type wiretap struct {
	servers map[string]*Agent // by RPC address

	mu     sync.Mutex
	counts cost.Counts
}

func (w *wiretap) add(kind string, amount int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts[kind] += float64(amount)
}

func (w *wiretap) total() cost.Counts {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.counts)
}

// tappedHost is the network of an agent that is either a server or a client.
type tappedHost struct {
	host
	tap   *wiretap
	agent *Agent
}

func (h tappedHost) Dial(ctx context.Context, addr string) (net.Conn, error) {
	far, err := h.host.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	h.tap.add("connections", 1)
	server := h.tap.servers[addr]
	if server == nil {
		return far, nil
	}
	own, near := net.Pipe()
	go func() { // It ends with either connection.
		defer near.Close()
		defer far.Close()
		h.tap.intercept(near, far, h.agent, server)
	}()
	return addressedPipe{own, far}, nil
}

type addressedPipe struct {
	net.Conn
	like net.Conn
}

func (p addressedPipe) LocalAddr() net.Addr  { return p.like.LocalAddr() }
func (p addressedPipe) RemoteAddr() net.Addr { return p.like.RemoteAddr() }

func (a *Agent) savedCredentials() (*identity.Credentials, error) {
	role := api.RoleClient
	if a.cfg.Server.Enabled {
		role = api.RoleServer
	}
	return identity.Load(filepath.Join(a.cfg.DataDir, string(role)), role)
}

// intercept poses as each agent to the other. If that fails, they see a broken connection.
func (w *wiretap) intercept(near, far net.Conn, from, to *Agent) {
	caller, callerErr := from.savedCredentials()
	server, serverErr := to.savedCredentials()
	if callerErr != nil || serverErr != nil {
		return
	}
	in, err := identity.NewAcceptor(server).Accept(context.Background(), near)
	if err != nil {
		return
	}
	out, err := caller.Connect(context.Background(), far, in.Protocol, func(identity.Peer) error { return nil })
	if err != nil {
		return
	}
	// The sixth byte of a session's hello names its protocol.
	requests := bufio.NewReader(in)
	hello, err := requests.Peek(6)
	if err != nil {
		return
	}
	relay := w.relaySession
	if !slices.Contains([]string{identity.ProtocolClient, identity.ProtocolServer}, in.Protocol) {
		relay = w.relayAs(in.Protocol)
	} else if session.Protocol(hello[5]) == session.Raft {
		relay = w.relayAs("Raft")
	}
	go func() {
		defer in.Close()
		relay(in, out)
	}()
	relay(out, requests)
}

// relayAs only counts bytes and writes.
func (w *wiretap) relayAs(protocol string) func(net.Conn, io.Reader) {
	return func(to net.Conn, from io.Reader) {
		_, _ = io.Copy(w.counted(to, protocol), from) // The agents notice errors.
	}
}

var (
	requestLine = regexp.MustCompile(`^([A-Z]+ /[^ ?]*)\S* HTTP/1`)
	idInPath    = regexp.MustCompile(`[0-9a-f]{8,}`)
)

// relaySession names the requests in one direction of a session. The formats are described in package session.
func (w *wiretap) relaySession(to net.Conn, from io.Reader) {
	const call, response, ping, pong, mux = 1, 2, 5, 6, 7
	from = bufio.NewReader(io.TeeReader(from, to))
	var header [9]byte
	if _, err := io.ReadFull(from, header[:8]); err != nil {
		return
	}
	if _, err := io.CopyN(io.Discard, from, int64(binary.BigEndian.Uint16(header[6:]))); err != nil {
		return
	}
	for body := []byte(nil); ; {
		if _, err := io.ReadFull(from, header[:]); err != nil {
			return
		}
		size := int(binary.BigEndian.Uint32(header[5:]))
		body = slices.Grow(body[:0], size)[:size]
		if _, err := io.ReadFull(from, body); err != nil {
			return
		}
		if header[0] == mux {
			w.add("bytes sent: HTTP", len(header)+size)
		} else {
			w.add("bytes sent: calls", len(header)+size)
		}
		switch header[0] {
		case response, pong:
		case call:
			w.add("requests: "+string(body[1:1+body[0]]), 1)
		case ping:
			w.add("requests: ping", 1)
		case mux:
			if match := requestLine.FindSubmatch(body); match != nil {
				w.add("requests: "+idInPath.ReplaceAllString(string(match[1]), "*"), 1)
			}
		default:
			w.add("messages: errors, cancellations and others", 1)
		}
	}
}

type countedConn struct {
	net.Conn
	tap             *wiretap
	messages, bytes string
}

func (w *wiretap) counted(conn net.Conn, protocol string) net.Conn {
	return countedConn{conn, w, "messages: " + protocol, "bytes sent: " + protocol}
}

func (c countedConn) Write(b []byte) (int, error) {
	c.tap.add(c.messages, 1)
	c.tap.add(c.bytes, len(b))
	return c.Conn.Write(b)
}

func (h tappedHost) Gossip(addr string) (memberlist.NodeAwareTransport, error) {
	transport, err := h.host.Gossip(addr)
	return tappedGossip{transport, h.tap}, err
}

type tappedGossip struct {
	memberlist.NodeAwareTransport
	tap *wiretap
}

func (g tappedGossip) WriteTo(b []byte, addr string) (time.Time, error) {
	return g.WriteToAddress(b, memberlist.Address{Addr: addr})
}

func (g tappedGossip) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	g.tap.add("messages: gossip", 1)
	g.tap.add("bytes sent: gossip", len(b))
	return g.NodeAwareTransport.WriteToAddress(b, to)
}

func (g tappedGossip) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return g.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// DialAddressTimeout only counts the list of members that is sent. The answer is the same list.
func (g tappedGossip) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	conn, err := g.NodeAwareTransport.DialAddressTimeout(to, timeout)
	if err != nil {
		return nil, err
	}
	return g.tap.counted(conn, "lists of members"), nil
}

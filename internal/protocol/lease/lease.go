// Package lease has the messages with which a node renews the leases of its volumes. They have connections of their
// own, because the process that sends them outlives the agent and its sessions.
package lease

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net"
	"time"

	"cube/api"
	"cube/internal/protocol/generation"
	"cube/internal/protocol/identity"
)

const (
	// Interval is the time between two renewals with one server.
	Interval = 2 * time.Second
	// answerTimeout leaves time for a second connection within a term.
	answerTimeout = 8 * time.Second
	// maxMessage has room for the names of all volumes of a node, in bytes.
	maxMessage = 256 << 10
)

// Version orders the states that servers answer from.
type Version struct {
	Epoch uint32
	Index uint64
}

// Before reports whether v is older than other.
func (v Version) Before(other Version) bool {
	return v.Epoch < other.Epoch || (v.Epoch == other.Epoch && v.Index < other.Index)
}

// Renewal asks a server for a Grant.
type Renewal struct {
	Seen     Version  // the latest state that the node has heard of
	Enforced []string // the volumes whose writers it would freeze, also after a boot
}

// Grant says which volumes of a node have a lease. A volume that isn't listed has none.
type Grant struct {
	Version
	Voters    []string // the servers' IDs
	Addresses []string // where they can be reached
	Volumes   map[string]Verdict
	Removed   bool // the node is no member anymore, so all of its volumes count as Replaced. Nothing else is set.
	Down      bool // the servers may replace the node's instances
}

// Verdict is what a server says about one volume.
type Verdict string

const (
	Offered  Verdict = "offered"  // like Granted, but the servers don't know yet that the node enforces the lease
	Granted  Verdict = "granted"  // the writers may run for api.LeaseTerm from when the renewal was sent
	Fenced   Verdict = "fenced"   // not granted, but it may be again
	Replaced Verdict = "replaced" // the volume has another home, so the writers must never run again
)

// Grants reports whether the verdict renews the lease.
func (v Verdict) Grants() bool { return v == Offered || v == Granted }

// Conn carries one line of JSON for each message.
type Conn struct {
	*identity.Conn
	lines *bufio.Scanner
}

func newConn(conn *identity.Conn) *Conn {
	c := &Conn{conn, bufio.NewScanner(conn)}
	c.lines.Buffer(nil, maxMessage)
	return c
}

// Connect makes sure that the peer is a server of the node's cluster. No clock has a say in that.
func Connect(ctx context.Context, raw net.Conn, c *identity.Credentials) (*Conn, error) {
	conn, err := c.Connect(ctx, raw, identity.ProtocolLease,
		func(p identity.Peer) error { return generation.VerifyServer(c, p) })
	if err != nil {
		return nil, err
	}
	return newConn(conn), nil
}

// Renew sends a renewal, and waits for its answer. After an error, the connection must be closed.
func (c *Conn) Renew(r Renewal) (g Grant, err error) {
	if err := c.SetDeadline(time.Now().Add(answerTimeout)); err != nil {
		return g, err
	}
	if err := json.NewEncoder(c).Encode(r); err != nil {
		return g, err
	}
	err = c.read(&g)
	return g, err
}

func (c *Conn) read(message any) error {
	if !c.lines.Scan() {
		return io.ErrUnexpectedEOF
	}
	return json.Unmarshal(c.lines.Bytes(), message)
}

// Serve answers renewals until answer returns false, the node falls silent, or ctx is done. It closes the connection.
func Serve(ctx context.Context, conn *identity.Conn, answer func(Renewal) (Grant, bool)) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	c := newConn(conn)
	for ctx.Err() == nil {
		var r Renewal
		if c.SetDeadline(time.Now().Add(api.LeaseTerm)) != nil || c.read(&r) != nil {
			return
		}
		g, ok := answer(r)
		if !ok || json.NewEncoder(c).Encode(g) != nil {
			return
		}
	}
}

// Refuse closes the connection of a node that is no member. If it was one, it learns that first.
func Refuse(ctx context.Context, conn *identity.Conn, removed bool) {
	if !removed {
		conn.Close()
		return
	}
	answers := 0
	Serve(ctx, conn, func(Renewal) (Grant, bool) {
		answers++
		return Grant{Removed: true}, answers == 1
	})
}

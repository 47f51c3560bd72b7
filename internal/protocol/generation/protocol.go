package generation

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"

	"cube/internal/protocol/identity"
	"cube/internal/protocol/session"
)

const (
	// Method is the call with which a running member checks in over a session.
	Method = "check-in"
	// MaxClaim is the size in bytes of the largest message that has no CheckIn.Others.
	MaxClaim = 512

	// exchangeTimeout allows for a slow network and a busy server.
	exchangeTimeout = 10 * time.Second
)

// Status is what a server makes of a claim.
type Status string

const (
	Recorded    Status = "recorded"     // the answer to a check-in that is not refused
	NoObjection Status = "no-objection" // the answer to a query that is not refused
	// Leaderless is like NoObjection, from a server whose table may be out of date.
	Leaderless Status = "leaderless"
	// Undecided means that the member may still be running on another machine. That machine will soon either be gone or
	// report a newer generation.
	Undecided Status = "undecided"
	Copy      Status = "copy"
)

// Answer is a server's response to a CheckIn or a Query.
type Answer struct {
	Status Status
	Known  Record        // what the server has on record
	Next   time.Duration `json:",omitempty"` // how long to wait before the next check-in
	// Newer is only set in the answer to the Query of a node's copy.
	Newer *NewerBackups `json:",omitempty"`
}

// NewerBackups says which volumes of a node have backups that are newer than a copy's disk.
type NewerBackups struct {
	Node    string               // what selects it in 'cube node recover'
	Volumes map[string]time.Time // how far the backups reach, by volume
}

// maxAnswer leaves room for all volumes of a node, in bytes.
const maxAnswer = 256 << 10

// CheckIn is the body of Method.
type CheckIn struct {
	Claim  Record
	Others map[string]Record `json:",omitempty"` // a server's Table
}

// Send checks in over a session.
func (c CheckIn) Send(ctx context.Context, call session.CallFunc) (answer Answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	body, err := json.Marshal(c)
	if err != nil {
		return answer, err
	}
	body, err = call(ctx, Method, body)
	if err != nil {
		return answer, err
	}
	err = json.Unmarshal(body, &answer)
	return answer, err
}

// Query comes from a machine that has started nothing yet. It has a connection of its own, and changes no record.
type Query struct {
	Claim    Record
	DiskTime time.Time `json:",omitzero"`  // see Saved
	Waiting  bool      `json:",omitempty"` // the sender knows that it is a copy, and waits for a person
}

// VerifyServer checks that the peer is a server of the member's cluster. It accepts expired certificates. If all
// servers have been off for a long time, they must find each other before they can renew their certificates.
func VerifyServer(c *identity.Credentials, p identity.Peer) error {
	if p.RootPin() == "" {
		return errors.New("the server has no certificate yet")
	}
	return p.VerifyServer(c.Self().RootPin(), time.Time{})
}

// Ask sends the query over a new connection, and closes that.
func (q Query) Ask(ctx context.Context, raw net.Conn, c *identity.Credentials) (answer Answer, err error) {
	conn, err := c.Connect(ctx, raw, identity.ProtocolGeneration,
		func(p identity.Peer) error { return VerifyServer(c, p) })
	if err != nil {
		return answer, err
	}
	defer limit(ctx, conn)()
	if err := json.NewEncoder(conn).Encode(q); err != nil {
		return answer, err
	}
	err = json.NewDecoder(io.LimitReader(conn, maxAnswer)).Decode(&answer)
	return answer, err
}

// Serve answers the query on a connection, and closes it. The peer may be anybody.
func Serve(ctx context.Context, conn *identity.Conn, answer func(Query) Answer) {
	defer limit(ctx, conn)()
	var q Query
	if err := json.NewDecoder(io.LimitReader(conn, MaxClaim)).Decode(&q); err != nil {
		return
	}
	q.Claim.Address = q.Claim.Address.WithZone("")
	_ = json.NewEncoder(conn).Encode(answer(q)) // The machine asks again if this fails.
}

// limit closes the connection after exchangeTimeout, when ctx is done, or when the result is called.
func limit(ctx context.Context, conn *identity.Conn) (done func()) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	context.AfterFunc(ctx, func() { conn.Close() })
	return cancel
}

// Package join gets a certificate for an agent, either when it first joins a cluster or when its certificate has
// expired. The server side is in agent/server/machines/membership.
package join

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/address"
	"cube/internal/protocol/identity"
)

const (
	// RequestTimeout allows time for a leader election and a Raft commit.
	RequestTimeout = 15 * time.Second
	maxAnswer      = 64 << 10
)

// ErrWaiting indicates that the machine's join code has not been entered yet.
var ErrWaiting = errors.New("waiting to be accepted")

// Joiner gets a certificate for a server or client. It is not safe for concurrent use.
type Joiner struct {
	Credentials *identity.Credentials
	Name        string
	Edge        bool // see model.JoinRequest.Edge
	Dial        func(ctx context.Context, addr string) (net.Conn, error)
	Invitation  *identity.Invitation // optional
	// LocalInvitation gets an invitation from the server at addr. It returns nil, nil unless that server runs on this
	// machine and allows this user to add machines.
	LocalInvitation func(ctx context.Context, addr string, role api.Role) (*identity.Invitation, error)
	// Chosen, if set, reports whether the user has named a server's address. Any node can forge the other addresses.
	Chosen func(ctx context.Context, addr string) bool
	// Networks, if set, lists the networks of this machine.
	Networks func() model.MachineNetworks
	// ShowCode is called with each new join code.
	ShowCode func(code string)

	code shownCode
}

// Join makes one attempt to get a certificate from one of the servers. The caller should try again later unless
// Permanent returns true for the error.
func (j *Joiner) Join(ctx context.Context, servers []string) error {
	if j.Credentials.Joined() {
		// A restored cluster may not have a record of this machine. In that case, the machine has to join again.
		err := j.Renew(ctx, servers)
		if api.CodeOf(err) != api.CodeUnauthenticated && !errors.Is(err, identity.ErrUnknownRoot) {
			return err
		}
	}
	if j.Invitation != nil {
		err := j.WithInvitation(ctx, servers, *j.Invitation)
		if !Permanent(err) || !j.Credentials.Joined() {
			return err
		}
		j.Invitation = nil // left over from when this machine first joined
	}
	for _, addr := range servers {
		invitation, err := j.LocalInvitation(ctx, addr, j.Credentials.Self().Role)
		if err != nil {
			return err
		}
		if invitation != nil {
			return j.WithInvitation(ctx, []string{addr}, *invitation)
		}
	}
	return j.withCode(ctx, servers)
}

// Permanent reports whether err is an error that retrying cannot fix.
func Permanent(err error) bool {
	code := api.CodeOf(err)
	return code == api.CodeForbidden || code == api.CodeConflict || code == api.CodeInvalid
}

// Renew gets a new certificate and gossip keys for an agent that is already a member.
func (j *Joiner) Renew(ctx context.Context, servers []string) error {
	answer, err := j.ask(ctx, servers, j.Credentials.Self().RootPin(), model.JoinRequest{})
	if err != nil {
		return err
	}
	return j.Credentials.Install(answer.Credentials)
}

// Source asks a server of the agent's cluster from which IP address it sees the agent connect.
func (j *Joiner) Source(ctx context.Context, server string) (string, error) {
	answer, err := j.send(ctx, server, j.Credentials.Self().RootPin(), model.JoinRequest{OnlySource: true})
	if err != nil {
		return "", err
	}
	return answer.Source, nil
}

// WithInvitation joins with an invitation. The secret is only sent to servers of the cluster that issued it.
func (j *Joiner) WithInvitation(ctx context.Context, servers []string, i identity.Invitation) error {
	answer, err := j.ask(ctx, servers, i.Pin, model.JoinRequest{Invitation: i.Secret})
	if errors.Is(err, identity.ErrUnknownRoot) {
		return api.Errorf(api.CodeForbidden,
			"the invitation is for a different cluster than the one at %s. Check the -join address", servers[0])
	}
	if err != nil {
		return err
	}
	return j.Credentials.Install(answer.Credentials)
}

// ask sends the request to each server in turn until one of them returns a definitive response. If the error is nil,
// the response contains credentials. The error wraps ErrUnknownRoot only if that was the sole cause of failure.
func (j *Joiner) ask(ctx context.Context, servers []string, pin string, r model.JoinRequest) (*model.JoinAnswer,
	error) {
	self := j.Credentials.Self()
	r.Role, r.ID = self.Role, self.ID
	r.Name = j.Name
	isNew := r.Invitation != "" || r.Ticket != nil
	if isNew && j.Networks != nil {
		r.Networks = j.Networks().ForJoinRequest()
	}
	failure := errors.New("no known servers")
	for i, addr := range servers {
		r.Dialed = ""
		if self.Role == api.RoleServer && j.Chosen != nil && j.Chosen(ctx, addr) {
			r.Dialed = address.Of(addr).String()
		}
		answer, err := j.send(ctx, addr, pin, r)
		switch {
		case err != nil:
			err = fmt.Errorf("failed to connect to server %s: %w", addr, err)
		case answer.Error == nil && answer.Credentials == nil:
			return nil, ErrWaiting
		case answer.Error == nil:
			return answer, nil
		case Permanent(answer.Error) || answer.Error.Code == api.CodeUnauthenticated:
			return nil, answer.Error
		default:
			err = answer.Error
		}
		if i == 0 || !errors.Is(err, identity.ErrUnknownRoot) {
			failure = err
		}
	}
	return nil, failure
}

func (j *Joiner) send(ctx context.Context, addr, pin string, r model.JoinRequest) (*model.JoinAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	conn, err := j.connect(ctx, addr, func(p identity.Peer) error { return p.VerifyServer(pin, time.Now()) })
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := json.NewEncoder(conn).Encode(r); err != nil {
		return nil, err
	}
	j.code.latestPin = conn.Peer.RootPin()
	answer := new(model.JoinAnswer)
	return answer, json.NewDecoder(io.LimitReader(conn, maxAnswer)).Decode(answer)
}

func (j *Joiner) connect(ctx context.Context, addr string, verify func(identity.Peer) error) (*identity.Conn, error) {
	conn, err := j.Dial(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("%w. Allow that port, or if the address is wrong, check -advertise on the server", err)
	}
	return j.Credentials.Connect(ctx, conn, identity.ProtocolJoin, func(p identity.Peer) error {
		if p.RootPin() == "" {
			return errors.New("the server has no certificate yet")
		}
		return verify(p)
	})
}

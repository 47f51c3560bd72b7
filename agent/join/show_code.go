package join

import (
	"context"
	"errors"
	"fmt"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/identity"
)

const (
	// codeLifetime is how long a join code is shown before it is replaced. This limits the time that an attacker has to
	// guess the code.
	codeLifetime = 10 * time.Minute
	// maxRootChanges is how many times the cluster's root CA may be replaced by an unrelated one while a machine waits.
	// An operator may recreate a cluster once or twice, but more changes suggest an attack.
	maxRootChanges = 3
)

// shownCode is the join code that the machine displays while it waits to be accepted.
type shownCode struct {
	*identity.JoinCode // nil if there is none
	pin                string
	latestPin          string // differs from pin after the root CA has been rotated
	expires            time.Time
	rootChanges        int
}

// withCode joins with a join code. It returns ErrWaiting until a user accepts the machine.
func (j *Joiner) withCode(ctx context.Context, servers []string) error {
	c := &j.code
	fresh := c.JoinCode == nil || c.latestPin != c.pin || time.Now().After(c.expires)
	if fresh {
		if err := j.newCode(ctx, servers); err != nil {
			return err
		}
	}
	answer, err := j.ask(ctx, servers, c.pin, model.JoinRequest{Ticket: c.Ticket, Edge: j.Edge})
	switch {
	case errors.Is(err, identity.ErrUnknownRoot):
		c.JoinCode = nil
		c.rootChanges++
		if c.rootChanges >= maxRootChanges {
			return intercepted("the server's root certificate keeps changing")
		}
	case fresh && errors.Is(err, ErrWaiting):
		j.ShowCode(c.Text) // the leader doesn't recognize the code before this point
	case fresh && err != nil:
		c.JoinCode = nil
	}
	if Permanent(err) { // the response is unauthenticated, so it must not stop the agent
		return fmt.Errorf("an unverified server refused the request: %.200q", err.Error())
	}
	if err != nil {
		return err
	}
	if !c.ConfirmedBy(answer.Receipt) {
		return intercepted("the server accepted this machine but failed to confirm its join code")
	}
	*c = shownCode{}
	return j.Credentials.Install(answer.Credentials)
}

// newCode creates a join code for the root CA of the first server that responds. The root CA is not trusted until the
// code has been confirmed.
func (j *Joiner) newCode(ctx context.Context, servers []string) error {
	failure := errors.New("no known servers")
	for _, addr := range servers {
		conn, err := j.connect(ctx, addr, func(identity.Peer) error { return nil })
		if err != nil {
			failure = fmt.Errorf("failed to connect to server %s: %w", addr, err)
			continue
		}
		conn.Close()
		self := j.Credentials.Self()
		j.code.pin = conn.Peer.RootPin()
		j.code.expires = time.Now().Add(codeLifetime)
		j.code.JoinCode, err = identity.NewJoinCode(j.code.pin, self.Role, self.PublicKey)
		return err
	}
	return failure
}

func intercepted(symptom string) error {
	return api.Errorf(api.CodeForbidden, "%s. Someone may be intercepting the connection: check the -join address and your network", symptom)
}

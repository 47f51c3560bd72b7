package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"cube/agent/config"
	"cube/api"
	"cube/client/core/link"
	"cube/internal/lib/signal"
	"cube/internal/protocol/generation"
	"cube/internal/protocol/identity"
)

// ErrCopy is returned by Run if the servers know a newer machine with this one's identity. The caller should run a new
// CopyCheck, which waits for a person's decision.
var ErrCopy = errors.New("another machine has this one's identity and a newer state")

const (
	// aloneInterval is the time between a client's check-ins if its own agent runs the cluster's only server. It is
	// long to save disk writes. The server's own generation already reveals a copy of that machine.
	aloneInterval = time.Minute
	// lastCheckInTimeout limits how long an unreachable server delays the agent's shutdown.
	lastCheckInTimeout = 250 * time.Millisecond
)

// openGeneration returns nil with -dev, whose data doesn't outlive the agent.
func (a *Agent) openGeneration(c *identity.Credentials) *generation.Counter {
	if a.cfg.Dev || c == nil {
		return nil
	}
	dir := filepath.Join(a.cfg.DataDir, string(c.Self().Role))
	return generation.Open(dir, generation.KeyOf(c.Self()), thisMachine(&a.cfg), a.cfg.NoSync)
}

// thisMachine needs a complete configuration. Only root can read the firmware's ID, and some machines have none.
func thisMachine(cfg *config.Config) generation.Machine {
	hardware := cmp.Or(cfg.HardwareID, readText("/sys/class/dmi/id/product_uuid"))
	return generation.Machine{Address: cfg.MachineAddress(), Hardware: strings.ToLower(hardware)}
}

// generationStage returns the functions that count the generations of the agent's roles.
func (a *Agent) generationStage() (s stage) {
	if c := a.openGeneration(a.serverCredentials); c != nil {
		s = append(s, func(ctx context.Context) error {
			return a.countGenerations(ctx, a.serverCredentials, c, a.server.Membership.CheckIn)
		})
	}
	if a.clientGeneration != nil {
		s = append(s, func(ctx context.Context) error {
			return a.countGenerations(ctx, a.connector.Credentials, a.clientGeneration, a.checkInAsClient)
		})
	}
	return s
}

// countGenerations advances a role's generation and reports it, until ctx is done or a server refuses it.
func (a *Agent) countGenerations(ctx context.Context, credentials *identity.Credentials, c *generation.Counter,
	checkIn func(context.Context, generation.Record) []generation.Answer) error {
	step := func(ctx context.Context) (interval time.Duration) {
		if err := c.Advance(); err != nil { // The disk's faults are reported elsewhere.
			a.logger.Debug("failed to save the machine's generation", "error", err)
		}
		interval = generation.Interval
		for _, answer := range checkIn(ctx, c.Claim()) {
			c.Note(answer)
			interval = max(interval, answer.Next)
		}
		return interval
	}
	awaitJoined(ctx, credentials)
	for ctx.Err() == nil {
		due, start := c.Due.Wait(), time.Now()
		if c.Original() != nil {
			return a.stopAsCopy(c)
		}
		interval := step(ctx)
		signal.Wait(ctx, due, start.Add(interval))
	}
	// Advance once more, so that the disk is newer than every snapshot that was taken of it while the agent ran.
	if credentials.Joined() {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastCheckInTimeout)
		defer cancel()
		step(last)
	}
	return nil
}

func (a *Agent) stopAsCopy(c *generation.Counter) error {
	if err := c.Save(); err != nil {
		return fmt.Errorf("%s, and that can't be recorded: %w", ErrCopy.Error(), err)
	}
	a.restarting.Store(true)
	return ErrCopy
}

// CheckIn reports a client's generation over a session that a Connector has opened.
func CheckIn(ctx context.Context, conn link.Conn, claim generation.Record) (generation.Answer, error) {
	return generation.CheckIn{Claim: claim}.Send(ctx, conn.(*clientConn).session.Call)
}

func (a *Agent) checkInAsClient(ctx context.Context, claim generation.Record) []generation.Answer {
	conn, connected := a.client.Current()
	if !connected {
		return nil
	}
	answer, err := CheckIn(ctx, conn, claim)
	if err != nil {
		return nil
	}
	if a.server != nil && len(a.server.Replica.Servers()) == 1 {
		answer.Next = aloneInterval
	}
	return []generation.Answer{answer}
}

// checkNewSession checks in before the node registers. So a machine that was replaced while it was off starts no
// instances.
func (a *Agent) checkNewSession(ctx context.Context, conn link.Conn) error {
	if a.clientGeneration == nil {
		return nil
	}
	answer, err := CheckIn(ctx, conn, a.clientGeneration.Claim())
	if err != nil {
		return err
	}
	a.clientGeneration.Note(answer)
	if answer.Status == generation.Copy {
		return api.Errorf(api.CodeConflict, "%w", ErrCopy)
	}
	return nil
}

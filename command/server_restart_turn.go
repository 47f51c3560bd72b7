package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/signal"
)

const (
	// turnRetryPause is the time between requests for a turn. A small server restarts in about a second.
	turnRetryPause = 500 * time.Millisecond
	// turnRequestTimeout leaves the leader enough time to check the other servers and to commit the turn.
	turnRequestTimeout = 30 * time.Second
)

func newServerRestartTurn(m *Meta) *command {
	var wait time.Duration
	return &command{
		meta: m, name: "server restart-turn",
		synopsis: "Wait until the agent on this machine may restart",
		description: `
Waits until the cluster can spare the agent on this machine, and exits with 0. Restart the agent right afterward. If
several servers run this command at the same time, they get their turns one after the other.

A server gets its turn when the other servers are a healthy majority. The turn ends when the server has restarted and
caught up, or after two minutes. A client and a cluster's only server don't have to wait.

The command always uses the agent's Unix socket, and ignores tokens and logins. If there is no turn in time, it prints
the reason and exits with 1.`,
		example: "$ cube server restart-turn && systemctl restart cube",
		flags: func(f *flag.FlagSet) {
			f.DurationVar(&wait, "wait", 10*time.Minute, "`Duration` to wait for a turn. With 0, ask only once.")
		},
		run: func(ctx context.Context, s *session, _ []string) error {
			if wait < 0 {
				return fmt.Errorf("-wait must not be negative, got %s", wait)
			}
			// A login could send the request to another server, which would then take a turn for itself.
			agent, err := rest.NewClient(cmp.Or(s.general.address, s.Getenv("CUBE_ADDR")))
			if err != nil {
				return failed(err, "connecting")
			}
			turn, err := s.waitForTurn(ctx, agent, wait)
			if err != nil {
				return failed(err, "waiting for a turn to restart")
			}
			s.print(describeTurn(turn) + "\n")
			return nil
		},
	}
}

// waitForTurn asks until it gets a turn, and prints each new reason for waiting. The turn is nil if the agent is only a
// client.
func (s *session) waitForTurn(ctx context.Context, agent *rest.Client, wait time.Duration) (*api.RestartTurn, error) {
	deadline := s.Now().Add(wait)
	printed := ""
	for {
		turn, err := askForTurn(ctx, agent)
		if !api.IsTransient(err) || ctx.Err() != nil || !s.Now().Before(deadline) {
			return turn, err
		}
		if err.Error() != printed {
			printed = err.Error()
			fmt.Fprintf(s.Stderr, "Waiting: %s\n", printable(printed))
		}
		if !signal.Pause(ctx, turnRetryPause) {
			return nil, ctx.Err()
		}
	}
}

func askForTurn(ctx context.Context, agent *rest.Client) (turn *api.RestartTurn, err error) {
	ctx, cancel := context.WithTimeout(ctx, turnRequestTimeout)
	defer cancel()
	role, err := agent.LocalRole(ctx)
	if role == api.RoleServer {
		turn, err = agent.TakeRestartTurn(ctx, api.WriteMeta{})
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return nil, api.Errorf(api.CodeUnavailable, "the agent did not answer within %s", turnRequestTimeout)
	case role == api.RoleServer && api.CodeOf(err) == api.CodeNotFound:
		return nil, api.Errorf(api.CodeNotSupported, "the running server is an older build that can't take turns. "+
			"Restart the servers one at a time, and check 'cube cluster status' after each")
	}
	return turn, err
}

func describeTurn(turn *api.RestartTurn) string {
	if turn == nil {
		return "This agent is a client and can restart at any time"
	}
	name := printable(turn.Server)
	switch {
	case turn.Expires.IsZero():
		return fmt.Sprintf("Server %s can restart now: it has no other servers to wait for", name)
	case turn.PausesWrites:
		return fmt.Sprintf("Server %s can restart now. The cluster has only two servers, so it won't accept changes "+
			"until %[1]s is back", name)
	}
	return fmt.Sprintf("Server %s can restart now. The other servers will wait for it", name)
}

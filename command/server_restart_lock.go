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
	"cube/command/cli"
	"cube/internal/lib/signal"
)

const (
	// restartLockRetryPause is the time between requests for the lock. A small server restarts in about a second.
	restartLockRetryPause = 500 * time.Millisecond
	// restartLockRequestTimeout leaves the leader enough time to check the other servers and to commit the lock.
	restartLockRequestTimeout = 30 * time.Second
)

func newServerRestartLock(m *cli.Meta) *cli.Command {
	var wait time.Duration
	return &cli.Command{
		Meta: m, Name: "server restart-lock",
		Synopsis: "Acquire the lock to restart the local agent",
		Description: `
Acquires the cluster's restart lock for the agent on this machine, and exits with 0. Restart the agent right afterward.
Only one server can hold the lock at a time, so you can run this command on all servers at once.

The command waits until the lock is free and the other servers form a healthy majority. The lock is released when the
server has restarted and caught up, or expires after two minutes. Clients and single-server clusters don't need it.

The command always uses the agent's Unix socket, and ignores tokens and logins. If it can't acquire the lock in time,
it prints the reason and exits with 1.`,
		Example: "$ cube server restart-lock && systemctl restart cube",
		Flags: func(f *flag.FlagSet) {
			cli.DurationVar(f, &wait, "wait", 10*time.Minute,
				"`Duration` to wait for the lock. With 0, try only once.")
		},
		Run: func(ctx context.Context, s *cli.Session, _ []string) error {
			if wait < 0 {
				return fmt.Errorf("-wait must not be negative, got %s", wait)
			}
			// Don't use a saved login. It could direct the request to another server, which would then acquire the lock
			// for itself.
			agent, err := rest.NewClient(cmp.Or(s.Flags.Address, s.Getenv("CUBE_ADDR")))
			if err != nil {
				return cli.Failed(err, "connecting")
			}
			lock, err := waitForRestartLock(ctx, s, agent, wait)
			if err != nil {
				return cli.Failed(err, "acquiring the restart lock")
			}
			s.Print(describeRestartLock(lock) + "\n")
			return nil
		},
	}
}

// waitForRestartLock retries until it acquires the lock, and prints each new reason for waiting. The lock is nil if the
// agent is only a client.
func waitForRestartLock(ctx context.Context, s *cli.Session, agent *rest.Client,
	wait time.Duration) (*api.RestartLock, error) {
	deadline := s.Now().Add(wait)
	printed := ""
	for {
		lock, err := tryRestartLock(ctx, agent)
		if !api.IsTransient(err) {
			return lock, err
		}
		if ctx.Err() != nil || !s.Now().Before(deadline) {
			return lock, err
		}
		if err.Error() != printed {
			printed = err.Error()
			fmt.Fprintf(s.Stderr, "Waiting: %s\n", cli.Printable(printed))
		}
		if !signal.Pause(ctx, restartLockRetryPause) {
			return nil, ctx.Err()
		}
	}
}

func tryRestartLock(ctx context.Context, agent *rest.Client) (lock *api.RestartLock, err error) {
	ctx, cancel := context.WithTimeout(ctx, restartLockRequestTimeout)
	defer cancel()
	role, err := agent.LocalRole(ctx)
	if role == api.RoleServer {
		lock, err = agent.AcquireRestartLock(ctx, api.WriteMeta{})
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return nil, api.Errorf(api.CodeUnavailable, "the agent did not respond within %s", restartLockRequestTimeout)
	case role == api.RoleServer && api.CodeOf(err) == api.CodeNotFound:
		return nil, api.Errorf(api.CodeNotSupported, "the running server is too old to support the restart lock. Restart the servers one at a time, and check 'cube cluster status' after each restart")
	}
	return lock, err
}

func describeRestartLock(lock *api.RestartLock) string {
	if lock == nil {
		return "This agent is a client and can restart at any time"
	}
	name := cli.Printable(lock.Server)
	switch {
	case lock.Expires.IsZero():
		return fmt.Sprintf("Server %s can restart now: it has no other servers to wait for", name)
	case lock.PausesWrites:
		return fmt.Sprintf("Server %s can restart now. The cluster has only two servers, so it won't accept changes until %[1]s has restarted", name)
	}
	return fmt.Sprintf("Server %s can restart now. The other servers will wait for it", name)
}

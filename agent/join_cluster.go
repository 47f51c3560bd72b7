package agent

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"cube/agent/join"
	"cube/api"
	"cube/internal/lib/identity"
	"cube/internal/lib/signal"
)

const (
	// The initial retry delay is short because scripts often start a server and its clients together.
	minJoinDelay = 25 * time.Millisecond
	maxJoinDelay = time.Second
	// rejoinInterval is how often an agent checks whether it has lost contact with the cluster.
	rejoinInterval = 4 * time.Second
)

// joinAsServer gets the server's first certificate, unless it bootstraps the cluster. It then runs until ctx is done.
func (a *Agent) joinAsServer(ctx context.Context) error {
	j := a.joiner(a.serverCredentials)
	err := a.retryJoin(ctx, j.Credentials, func() error {
		if j.Credentials.Joined() {
			return nil
		}
		servers := a.pool.DiscoverServers(ctx, a.cfg.Join)
		if !a.foundExistingCluster(servers) || j.Credentials.Joined() {
			return join.ErrWaiting
		}
		return j.Join(ctx, servers)
	})
	// A server that restarts with a new address can only be found through gossip, but its gossip key may be outdated.
	for err == nil && signal.Pause(ctx, rejoinInterval) {
		a.checkClock()
		if _, _, known := a.server.LeaderInfo(); known || len(a.pool.Servers()) > 1 {
			continue
		}
		if err := j.Renew(ctx, a.pool.DiscoverServers(ctx, a.joinAddresses())); err != nil {
			a.logger.Debug("failed to get the gossip key from another server", "error", err)
		}
	}
	return err
}

// joinAsClient gets the client's first certificate, and requests a new certificate whenever a server rejects the
// current one. It runs until ctx is done.
func (a *Agent) joinAsClient(ctx context.Context) error {
	j := a.joiner(a.connector.Credentials)
	attempt := func(servers ...string) error {
		if _, connected := a.client.Current(); connected {
			return nil
		}
		if a.server != nil {
			return a.joinOwnServer(ctx)
		}
		if servers = append(a.discoverServers(ctx), servers...); len(servers) == 0 {
			return join.ErrWaiting
		}
		return j.Join(ctx, servers)
	}
	if !j.Credentials.Joined() {
		if err := a.retryJoin(ctx, j.Credentials, func() error { return attempt() }); err != nil {
			return err
		}
	}
	for {
		a.checkClock()
		select {
		case addr := <-a.connector.rejectedBy:
			if err := a.retryJoin(ctx, j.Credentials, func() error { return attempt(addr) }); err != nil {
				a.logger.Error("failed to get a new certificate; instances will keep running", "error", err)
			}
			signal.Pause(ctx, maxJoinDelay)
		case <-time.After(rejoinInterval/2 + rand.N(rejoinInterval)):
			if _, connected := a.client.Current(); !connected && len(a.pool.Servers()) == 0 {
				a.discoverServers(ctx)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// retryJoin calls attempt until it succeeds or fails permanently. It returns nil if ctx is done.
func (a *Agent) retryJoin(ctx context.Context, c *identity.Credentials, attempt func() error) error {
	logged := ""
	for delay := minJoinDelay; ; delay = min(2*delay, maxJoinDelay) {
		changed := c.Changed.Wait()
		err := attempt()
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, identity.ErrNotSaved):
			a.logger.Error("this machine may have to join again after a restart", "error", err)
			fallthrough
		case err == nil:
			a.joined(c)
			return nil
		case join.Permanent(err):
			return fmt.Errorf("failed to join the cluster: %w", err)
		case !errors.Is(err, join.ErrWaiting) && err.Error() != logged && delay == maxJoinDelay:
			logged = err.Error()
			a.logger.Warn("failed to join the cluster, retrying", "error", err)
		}
		signal.Wait(ctx, changed, time.Now().Add(delay))
	}
}

func (a *Agent) joined(c *identity.Credentials) {
	if a.showedCode.Swap(false) {
		a.showedCodeChanged.Notify()
		a.cfg.Announce("This machine has been accepted into the cluster")
	}
	a.membersChanged.Notify()
}

func (a *Agent) joiner(c *identity.Credentials) *join.Joiner {
	command := "cube node accept"
	if c.Self().Role == api.RoleServer {
		command = "cube server accept"
	}
	return &join.Joiner{
		Credentials: c, Name: a.cfg.Name, Dial: a.cfg.Network.Dial, Invitation: a.cfg.Invitation,
		LocalInvitation: a.localInvitation, Edge: a.cfg.Edge.Enabled && c.Self().Role == api.RoleClient,
		ShowCode: func(code string) {
			a.showedCode.Store(true)
			a.showedCodeChanged.Notify()
			a.cfg.Announce(fmt.Sprintf("Waiting to be accepted. On a server, run: %s %s", command, code))
		},
	}
}

// joinAddresses returns the gossip addresses to contact. A client with a new identity ignores its cached server
// addresses, since it may be switching clusters.
func (a *Agent) joinAddresses() []string {
	if !a.credentials().Joined() && len(a.cfg.Join) > 0 {
		return a.cfg.Join
	}
	return append(a.knownServers.load(), a.cfg.Join...)
}

// discoverServers finds servers without gossip and passes their addresses to the client.
func (a *Agent) discoverServers(ctx context.Context) []string {
	servers := a.pool.DiscoverServers(ctx, a.joinAddresses())
	if old := a.discovered.Swap(&servers); old == nil || !slices.Equal(*old, servers) {
		a.membersChanged.Notify()
	}
	return slices.Clone(servers)
}

// loadJoinSecrets reads the invitation and the bootstrap key. Neither is needed once the agent has joined, so the files
// can be deleted after that.
func (a *Agent) loadJoinSecrets() (err error) {
	if a.credentials().Joined() {
		return nil
	}
	if a.cfg.Invitation == nil && a.cfg.InviteFile != "" {
		if a.cfg.Invitation, err = readInvitation(a.cfg.InviteFile); err != nil {
			return err
		}
	}
	if a.cfg.Invitation != nil && len(a.cfg.Join) == 0 {
		return errors.New("an invitation requires -join with the address of a cluster member")
	}
	if a.cfg.Server.BootstrapExpect > 1 {
		a.bootstrapKey, err = loadBootstrapKey(a.cfg.Server.BootstrapKeyFile)
	}
	return err
}

func readInvitation(path string) (*identity.Invitation, error) {
	text, err := readConfig(path)
	if err != nil {
		return nil, err
	}
	invitation, err := identity.ParseInvitation(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &invitation, nil
}

package agent

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"cube/agent/config"
	"cube/agent/gossip"
	"cube/agent/join"
	"cube/agent/server/machines/membership"
	"cube/api"
	"cube/api/rest"
	"cube/api/wording"
	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
	"cube/internal/protocol/address"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/seal"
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
		if len(servers) > 1 { // A server in another network can have the same private address as this one.
			servers = slices.DeleteFunc(servers, func(addr string) bool { return addr == a.advertised(a.rpc) })
		}
		return j.Join(ctx, servers)
	})
	accepted, warnings := time.Now(), rate.Sometimes{Interval: 5 * time.Minute}
	// A server that restarts with a new address can only be found through gossip, but its gossip key may be outdated.
	for err == nil && signal.Pause(ctx, rejoinInterval) {
		a.checkClock()
		if len(a.server.Replica.Servers()) == 0 && time.Since(accepted) > membership.JoinTime {
			warnings.Do(func() {
				a.logger.Error("this server was accepted, but no leader has added it. "+wording.UnreachableServerFix,
					"address", address.WithHost(a.advertised(a.rpc), a.addresses.External()))
			})
		}
		if _, _, known := a.server.Replica.LeaderInfo(); known || len(a.pool.Servers()) > 1 {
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
		servers = append(a.discoverServers(ctx), servers...)
		if len(servers) == 0 {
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
	for delay := minJoinDelay; ; delay = backoff.Next(minJoinDelay, maxJoinDelay, delay) {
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
		Networks: a.machineNetworks,
		Chosen: func(ctx context.Context, addr string) bool {
			return slices.Contains(gossip.Resolve(ctx, a.cfg.Join), address.Of(addr))
		},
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
	old := a.discovered.Swap(&servers)
	if old == nil || !slices.Equal(*old, servers) {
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
		a.cfg.Invitation, err = config.ReadInvitation(a.cfg.InviteFile)
		if err != nil {
			return err
		}
	}
	if a.cfg.Invitation != nil && len(a.cfg.Join) == 0 {
		return errors.New("an invitation requires -join with the address of a cluster member")
	}
	if a.cfg.Server.BootstrapExpect > 1 {
		a.bootstrapKey, err = config.LoadBootstrapKey(a.cfg.Server.BootstrapKeyFile)
	}
	return err
}

// localInvitation implements join.Joiner.LocalInvitation. The server identifies this agent's user from the socket's
// peer credentials.
func (a *Agent) localInvitation(ctx context.Context, addr string, role api.Role) (*identity.Invitation, error) {
	if a.showedCode.Load() {
		return nil, nil // retrying every second would only fill the audit log with denied requests
	}
	conn, err := a.cfg.Network.DialLocal(ctx, addr)
	if err != nil {
		return nil, nil
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, join.RequestTimeout)
	defer cancel()
	server := rest.NewTransportClient(&http.Transport{DisableKeepAlives: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }})
	// A machine that runs a server already has all the keys, so its clients are allowed to act as edges.
	request := api.NodeInvitationRequest{Role: role, For: 5 * time.Minute, Edge: role == api.RoleClient}
	created, err := server.InviteMachines(ctx, request, api.WriteMeta{})
	if api.CodeOf(err) == api.CodeForbidden {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	invitation, err := identity.ParseInvitation(created.Invitation)
	return &invitation, err
}

func (a *Agent) joinOwnServer(ctx context.Context) error {
	for {
		changed := a.server.Replica.LeaderChanged()
		if _, _, known := a.server.Replica.LeaderInfo(); known {
			return a.server.Membership.JoinOwnClient(ctx, a.cfg.Name, a.connector.Credentials)
		}
		if !signal.Wait(ctx, changed, time.Time{}) {
			return ctx.Err()
		}
	}
}

// restoredCluster implements client.Config.RestoredCluster.
func (a *Agent) restoredCluster() string {
	if a.server == nil {
		return ""
	}
	return a.server.Replica.RestoredCluster()
}

// joinRestoredCluster replaces the client's certificate if it was issued before the agent's own server was restored
// from a backup of another cluster. The client must have left its old cluster, or belong to the restored one.
func (a *Agent) joinRestoredCluster(ctx context.Context) error {
	if restored := a.restoredCluster(); restored == "" || restored == a.connector.Credentials.Self().Cluster {
		return nil
	}
	return a.server.Membership.JoinOwnClient(ctx, a.cfg.Name, a.connector.Credentials)
}

// gossipKeys returns the cluster's gossip keys, or the bootstrap key while this server is bootstrapping a cluster.
func (a *Agent) gossipKeys() []*seal.Key {
	if keys := a.credentials().GossipKeys(); keys != nil || !a.bootstrapping.Load() {
		return keys
	}
	return []*seal.Key{a.bootstrapKey}
}

// foundExistingCluster reports whether the discovered servers form a cluster that this server has to join. If they
// don't, it enables the bootstrap key. Checking first prevents new servers from bootstrapping a second cluster next to
// an existing one.
func (a *Agent) foundExistingCluster(discovered []string) bool {
	peers := a.pool.Servers()
	// The first leader announces the cluster a moment before the other initial servers learn about it.
	isOtherPeer := func(addr string) bool { return addr != a.advertised(a.rpc) && slices.Contains(peers, addr) }
	existing := len(discovered) > 0 && !slices.ContainsFunc(discovered, isOtherPeer)
	bootstrapping := a.bootstrapKey != nil && !existing
	if a.bootstrapping.Swap(bootstrapping) != bootstrapping {
		a.serverCredentials.Changed.Notify()
	}
	return existing
}

// credentials returns the credentials that the agent uses for gossip.
func (a *Agent) credentials() *identity.Credentials {
	if a.serverCredentials != nil {
		return a.serverCredentials
	}
	return a.connector.Credentials
}

// openCredentials loads or creates the key for one of the agent's roles. A server and a client in the same process are
// separate members.
func (a *Agent) openCredentials(role api.Role, id string) (*identity.Credentials, error) {
	dir := filepath.Join(a.cfg.DataDir, string(role))
	switch {
	case a.cfg.Dev:
		return identity.New(role, id)
	case role == api.RoleClient && a.cfg.Client.NewIdentity:
		return identity.Create(dir, role, id)
	}
	return identity.Open(dir, role, id)
}

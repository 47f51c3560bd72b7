package agent

import (
	"context"
	"net"
	"net/http"
	"time"

	"cube/agent/join"
	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/identity"
	"cube/internal/lib/signal"
)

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
		changed := a.server.LeaderChanged()
		if _, _, known := a.server.LeaderInfo(); known {
			return a.server.JoinOwnClient(ctx, a.connector.Credentials)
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
	return a.server.RestoredCluster()
}

// joinRestoredCluster replaces the client's certificate if it was issued before the agent's own server was restored
// from a backup of another cluster. The client must have left its old cluster.
func (a *Agent) joinRestoredCluster(ctx context.Context) error {
	if restored := a.restoredCluster(); restored == "" || restored == a.connector.Credentials.Self().Cluster {
		return nil
	}
	return a.server.JoinOwnClient(ctx, a.connector.Credentials)
}

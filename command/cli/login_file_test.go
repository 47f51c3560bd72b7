package cli

import (
	"context"
	"slices"
	"testing"

	"cube/api"
)

type clusterWithPeers struct {
	api.Cluster
	peers []api.RaftPeer
}

func (c clusterWithPeers) RaftPeers(context.Context) ([]api.RaftPeer, error) { return c.peers, nil }

func TestLoginLearnsOfNewServers(t *testing.T) {
	home := t.TempDir()
	m := &Meta{Getenv: func(string) string { return home }}
	if err := m.SaveLogins([]SavedLogin{{Cluster: "other"}, {Cluster: "c", Servers: []string{"a:1"}}}); err != nil {
		t.Fatal(err)
	}
	// An empty answer must not erase the list.
	for _, peers := range [][]api.RaftPeer{{{Address: "b:1"}, {Address: "placeholder"}, {Address: "c:1"}}, nil} {
		m.usedLogin.Store(&loginConnection{cluster: "c", client: clusterWithPeers{peers: peers}})
		m.updateLoginServers(t.Context())
		logins, err := m.LoadLogins()
		if err != nil || logins[0].Servers != nil || !slices.Equal(logins[1].Servers, []string{"b:1", "c:1"}) {
			t.Errorf("after %v: got %+v, %v", peers, logins, err)
		}
	}
}

package server

import (
	"context"
	"fmt"
	"net"
	"time"

	"cube/agent/server/loops"
	"cube/api"
	"cube/fsm"
	"cube/internal/identity"
	"cube/internal/seal"
)

// clusterKeys is the decrypted form of an api.Trust.
type clusterKeys struct {
	trust      *api.Trust
	clusterID  string
	clusterKey *seal.Key
	root       *identity.Root
	gossip     [][]byte // see api.MemberCredentials.GossipKeys
}

// keys decrypts the cluster's keys with this server's private key. It returns CodeUnavailable until this server has
// applied the log entry that added it to the cluster.
func (s *Server) keys() (*clusterKeys, error) {
	snapshot := s.machine.Snapshot()
	if k := s.cachedKeys.Load(); k != nil && k.trust == snapshot.Trust() {
		return k, nil
	}
	self := snapshot.MemberKey(s.cfg.ID)
	if self == nil || self.Revoked {
		return nil, api.Errorf(api.CodeUnavailable, "this server has not loaded the cluster's state yet")
	}
	clusterKey, err := s.cfg.Credentials.Unwrap(self.ClusterKey)
	if err != nil {
		return nil, err
	}
	k, err := openKeys(snapshot, clusterKey)
	if err == nil {
		s.cachedKeys.Store(k)
	}
	return k, err
}

// openKeys returns an error that wraps seal.ErrWrongKey if the snapshot was encrypted with a different key.
func openKeys(snapshot *fsm.Snapshot, clusterKey *seal.Key) (_ *clusterKeys, err error) {
	k := &clusterKeys{trust: snapshot.Trust(), clusterID: snapshot.ClusterID(), clusterKey: clusterKey}
	if k.trust == nil {
		return nil, seal.ErrWrongKey
	}
	if k.root, err = identity.OpenRoot(k.trust, clusterKey); err != nil {
		return nil, err
	}
	if k.gossip, err = loops.OpenGossipKeys(k.trust.Gossip, clusterKey); err != nil {
		return nil, err
	}
	return k, nil
}

// clusterKey returns the key that encrypts all secret data in the state.
func (s *Server) clusterKey() (*seal.Key, error) {
	k, err := s.keys()
	if err != nil {
		return nil, err
	}
	return k.clusterKey, nil
}

// issue signs a certificate for a member. The addresses are optional.
func (k *clusterKeys) issue(m *api.MemberKey, addresses ...net.IP) (*api.MemberCredentials, error) {
	subject := identity.Subject{Cluster: k.clusterID, Role: m.Role, ID: m.ID, Name: m.Name, Version: k.trust.Version}
	chain, err := k.root.Issue(subject, m.PublicKey, time.Now(), addresses...)
	if err != nil {
		return nil, err
	}
	return &api.MemberCredentials{Chain: chain, GossipKeys: k.gossip}, nil
}

// shareClusterKey encrypts the cluster key for m if m is a server.
func shareClusterKey(clusterKey *seal.Key, m *api.MemberKey) error {
	if m.Role != api.RoleServer || m.Revoked {
		return nil
	}
	public, err := identity.ParsePublicKey(m.PublicKey)
	if err == nil {
		m.ClusterKey, err = clusterKey.Wrap(public)
	}
	return err
}

// newTrust creates the keys of a new cluster. All servers that bootstrap it must be reachable, because any of them
// could become the next leader and would then need the cluster key.
func (s *Server) newTrust(ctx context.Context) (*fsm.TrustState, error) {
	clusterKey, now := seal.NewKey(), time.Now().UTC()
	gossip := api.GossipKeys{Current: loops.NewGossipKey(clusterKey), Changed: now}
	trust, err := identity.WithNewRoot(api.Trust{Gossip: gossip}, clusterKey, now)
	if err != nil {
		return nil, err
	}
	out := &fsm.TrustState{Trust: trust}
	for _, server := range s.node.Servers() {
		id, peer := string(server.ID), s.cfg.Credentials.Self()
		if id != s.cfg.ID {
			if peer, err = s.greet(ctx, id, string(server.Address)); err != nil {
				return nil, fmt.Errorf("waiting for all initial servers to be reachable: %w", err)
			}
		}
		m := api.MemberKey{ID: id, Role: api.RoleServer, Name: s.serverName(id), PublicKey: peer.PublicKey,
			AcceptedAt: now}
		if err := shareClusterKey(clusterKey, &m); err != nil {
			return nil, err
		}
		out.Members = append(out.Members, m)
	}
	return out, nil
}

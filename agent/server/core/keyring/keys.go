package keyring

import (
	"context"
	"fmt"
	"net"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/seal"
)

// Keys is the decrypted form of a model.Trust.
type Keys struct {
	Trust      *model.Trust
	clusterID  string
	ClusterKey *seal.Key
	Root       *identity.Root
	Gossip     [][]byte // see model.MemberCredentials.GossipKeys
}

// Keys decrypts the cluster's keys with this server's private key. It returns CodeUnavailable until this server has
// applied the log entry that added it to the cluster.
func (s *Service) Keys() (*Keys, error) {
	snapshot := s.replica.Snapshot()
	if k := s.cachedKeys.Load(); k != nil && k.Trust == snapshot.Trust() {
		return k, nil
	}
	self := snapshot.MemberKey(s.replica.ID())
	if self == nil || self.Revoked {
		return nil, api.Errorf(api.CodeUnavailable, "this server has not loaded the cluster's state yet")
	}
	clusterKey, err := s.credentials.Unwrap(self.ClusterKey)
	if err != nil {
		return nil, err
	}
	k, err := OpenKeys(snapshot, clusterKey)
	if err == nil {
		s.cachedKeys.Store(k)
	}
	return k, err
}

// OpenKeys returns an error that wraps seal.ErrWrongKey if the snapshot was encrypted with a different key.
func OpenKeys(snapshot *fsm.Snapshot, clusterKey *seal.Key) (_ *Keys, err error) {
	k := &Keys{Trust: snapshot.Trust(), clusterID: snapshot.ClusterID(), ClusterKey: clusterKey}
	if k.Trust == nil {
		return nil, seal.ErrWrongKey
	}
	k.Root, err = identity.OpenRoot(k.Trust, clusterKey)
	if err != nil {
		return nil, err
	}
	k.Gossip, err = OpenGossipKeys(k.Trust.Gossip, clusterKey)
	if err != nil {
		return nil, err
	}
	return k, nil
}

// ClusterKey returns the key that encrypts all secret data in the state.
func (s *Service) ClusterKey() (*seal.Key, error) {
	k, err := s.Keys()
	if err != nil {
		return nil, err
	}
	return k.ClusterKey, nil
}

// Issue signs a certificate for a member. The addresses are optional.
func (k *Keys) Issue(m *api.MemberKey, now time.Time, addresses ...net.IP) (*model.MemberCredentials, error) {
	subject := identity.Subject{Cluster: k.clusterID, Role: m.Role, ID: m.ID, Name: m.Name, Version: k.Trust.Version}
	chain, err := k.Root.Issue(subject, m.PublicKey, now, addresses...)
	if err != nil {
		return nil, err
	}
	return &model.MemberCredentials{Chain: chain, GossipKeys: k.Gossip}, nil
}

// ShareClusterKey encrypts the cluster key for m if m is a server.
func ShareClusterKey(clusterKey *seal.Key, m *api.MemberKey) error {
	if m.Role != api.RoleServer || m.Revoked {
		return nil
	}
	public, err := identity.ParsePublicKey(m.PublicKey)
	if err == nil {
		m.ClusterKey, err = clusterKey.Wrap(public)
	}
	return err
}

// NewTrust creates the keys of a new cluster. All servers that bootstrap it must be reachable, because any of them
// could become the next leader and would then need the cluster key.
func (s *Service) NewTrust(ctx context.Context) (*fsm.TrustState, error) {
	clusterKey, now := seal.NewKey(), s.replica.Time().UTC()
	gossip := model.GossipKeys{Current: newGossipKey(clusterKey), Changed: now}
	trust, err := identity.WithNewRoot(model.Trust{Gossip: gossip}, clusterKey, now)
	if err != nil {
		return nil, err
	}
	out := &fsm.TrustState{Trust: trust}
	for _, server := range s.replica.Servers() {
		id, peer := string(server.ID), s.credentials.Self()
		if id != s.replica.ID() {
			peer, err = s.peers.Greet(ctx, id, string(server.Address))
			if err != nil {
				return nil, fmt.Errorf("waiting for all initial servers to be reachable: %w", err)
			}
		}
		m := api.MemberKey{ID: id, Role: api.RoleServer, Name: s.replica.ServerName(id), PublicKey: peer.PublicKey,
			AcceptedAt: now}
		if err := ShareClusterKey(clusterKey, &m); err != nil {
			return nil, err
		}
		out.Members = append(out.Members, m)
	}
	return out, nil
}

// RootPin returns the pin of the cluster's root CA, or "" if this server has not joined a cluster yet.
func (s *Service) RootPin() string { return s.credentials.Self().RootPin() }

package membership

import (
	"context"
	"encoding/pem"
	"time"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/identity"
)

// TrustStatus implements api.Admissions. It ignores q.Stale, because only the leader knows which nodes are connected.
func (s *Service) TrustStatus(ctx context.Context, q api.Query) (*api.TrustStatus, api.ReadMeta, error) {
	q.Stale = false
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.TrustStatus]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableTrust}),
		Get: func(snapshot *fsm.Snapshot) (*api.TrustStatus, error) {
			status, err := s.trustStatus(snapshot)
			if err != nil {
				return nil, err
			}
			mayAdmit := authorizeAdmission(ctx, api.RoleClient) == nil
			if !mayAdmit {
				status.Invitations = nil
			}
			return status, nil
		},
	})
}

func (s *Service) trustStatus(snapshot *fsm.Snapshot) (*api.TrustStatus, error) {
	k, err := s.keyring.Keys()
	if err != nil {
		return nil, err
	}
	rootPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: k.Trust.Root})
	out := &api.TrustStatus{
		RootPin:          k.Root.Pin(),
		RootCreated:      k.Trust.RootCreated,
		RootCertificate:  string(rootPEM),
		GossipKeyChanged: k.Trust.Gossip.Changed,
		GossipRotating:   len(k.Gossip) > 1,
	}
	for m := range snapshot.MemberKeys() {
		if m.Revoked {
			continue
		}
		if m.Role == api.RoleServer {
			out.Servers++
		} else {
			out.Clients++
		}
		outsideRaft := m.Role == api.RoleServer && !s.replica.InConfiguration(m.ID)
		if !s.online(m) || outsideRaft {
			out.Offline = append(out.Offline, m.Public())
		}
	}
	for i := range snapshot.NodeInvitations() {
		if s.replica.Time().Before(i.Expires) {
			out.Invitations = append(out.Invitations, *i)
		}
	}
	return out, nil
}

func (s *Service) online(m *api.MemberKey) bool {
	if m.Role == api.RoleServer {
		member, _ := s.roster.Server(m.ID)
		return member.Status == api.MemberAlive
	}
	l := s.replica.Leadership()
	if l == nil {
		return false
	}
	return s.dispatcher.Directory(l).Contact(m.ID, time.Now()).Connected
}

// RotateRoot implements api.Admissions. A rotation is a single log entry, so a leader failure can't leave it half done.
func (s *Service) RotateRoot(_ context.Context, w api.WriteMeta) (*api.TrustStatus, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	k, err := s.keyring.Keys()
	if err != nil {
		return nil, err
	}
	trust, err := identity.WithNewRoot(*k.Trust, k.ClusterKey, s.replica.Time().UTC())
	if err != nil {
		return nil, err
	}
	if _, err := s.replica.Apply(&fsm.SetTrust{Trust: trust}, replica.WithoutRequestID(w)); err != nil {
		return nil, err
	}
	s.RenewOwnCertificate()
	return s.trustStatus(s.replica.Snapshot())
}

// RecoveryKey implements api.Admissions.
func (s *Service) RecoveryKey(context.Context) (*api.RecoveryKey, error) {
	clusterKey, err := s.keyring.ClusterKey()
	if err != nil {
		return nil, err
	}
	return &api.RecoveryKey{Key: clusterKey.RecoveryKey()}, nil
}

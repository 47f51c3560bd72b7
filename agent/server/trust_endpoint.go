package server

import (
	"context"
	"encoding/pem"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/identity"
)

// RootPin returns the pin of the cluster's root CA, or "" if this server has not joined a cluster yet.
func (s *Server) RootPin() string { return s.cfg.Credentials.Self().RootPin() }

// TrustStatus implements api.Admissions. It ignores q.Stale, because only the leader knows which nodes are connected.
func (s *Server) TrustStatus(ctx context.Context, q api.Query) (*api.TrustStatus, api.ReadMeta, error) {
	q.Stale = false
	return read(ctx, s, q, lookup[*api.TrustStatus]{
		keys: staticKeys(fsm.WatchKey{Table: fsm.TableTrust}),
		get: func(snapshot *fsm.Snapshot) (*api.TrustStatus, error) {
			status, err := s.trustStatus(snapshot)
			if err == nil && authorizeAdmission(ctx, api.RoleClient) != nil {
				status.Invitations = nil
			}
			return status, err
		},
	})
}

func (s *Server) trustStatus(snapshot *fsm.Snapshot) (*api.TrustStatus, error) {
	k, err := s.keys()
	if err != nil {
		return nil, err
	}
	out := &api.TrustStatus{
		RootPin: k.root.Pin(), RootCreated: k.trust.RootCreated,
		RootCertificate:  string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: k.trust.Root})),
		GossipKeyChanged: k.trust.Gossip.Changed, GossipRotating: len(k.gossip) > 1,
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
		if !s.online(m) {
			view := *m
			view.PublicKey, view.ClusterKey = nil, nil
			out.Offline = append(out.Offline, view)
		}
	}
	for i := range snapshot.NodeInvitations() {
		if time.Now().Before(i.Expires) {
			out.Invitations = append(out.Invitations, *i)
		}
	}
	return out, nil
}

func (s *Server) online(m *api.MemberKey) bool {
	if m.Role == api.RoleServer {
		member, _ := s.roster.Server(m.ID)
		return member.Status == api.MemberAlive
	}
	l := s.leadership.Load()
	return l != nil && l.directory.Contact(m.ID, time.Now()).Connected
}

// RotateRoot implements api.Admissions. A rotation is a single log entry, so a leader failure can't leave it half done.
func (s *Server) RotateRoot(_ context.Context, w api.WriteMeta) (*api.TrustStatus, error) {
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	k, err := s.keys()
	if err != nil {
		return nil, err
	}
	trust, err := identity.WithNewRoot(*k.trust, k.clusterKey, time.Now().UTC())
	if err != nil {
		return nil, err
	}
	if _, err := s.proposer.apply(&fsm.SetTrust{Trust: trust}, withoutRequestID(w)); err != nil {
		return nil, err
	}
	s.renewOwnCertificate()
	return s.trustStatus(s.machine.Snapshot())
}

// RecoveryKey implements api.Admissions.
func (s *Server) RecoveryKey(context.Context) (*api.RecoveryKey, error) {
	clusterKey, err := s.clusterKey()
	if err != nil {
		return nil, err
	}
	return &api.RecoveryKey{Key: clusterKey.RecoveryKey()}, nil
}

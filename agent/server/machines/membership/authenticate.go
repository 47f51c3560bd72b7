package membership

import (
	"bytes"
	"context"
	"net"
	"time"

	"cube/agent/server/core/dispatcher"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/session"
)

// memberWait is how long a follower waits to learn about a client that the leader has just accepted.
const memberWait = 2 * time.Second

// errNotMember is returned to all non-members, regardless of what is wrong with their certificates.
var errNotMember = api.Errorf(api.CodeUnauthenticated,
	"this machine has no valid certificate for the cluster and must join it first")

// authenticateMember checks that the peer is a member of the cluster, and matches the identity in its hello message.
func (s *Service) authenticateMember(ctx context.Context, p identity.Peer, h session.Hello) error {
	if h.Role != p.Role || h.Sender != p.ID {
		return api.Errorf(api.CodeForbidden, "the certificate belongs to another machine than the sender")
	}
	if p.Role == api.RoleServer {
		return s.authenticateServer(p)
	}
	return s.authenticateClient(ctx, p)
}

// memberWithKey returns the member with the given role, ID and key, or nil. It fails if that member has been revoked.
func (s *Service) memberWithKey(role api.Role, id string, publicKey []byte) (*api.MemberKey, error) {
	m := s.replica.Snapshot().MemberKey(id)
	switch {
	case m == nil || m.Role != role || !bytes.Equal(m.PublicKey, publicKey):
		return nil, nil
	case m.Revoked:
		return nil, revokedError(role)
	}
	return m, nil
}

func revokedError(role api.Role) error {
	if role == api.RoleServer {
		return api.Errorf(api.CodeForbidden,
			"this server was removed from the cluster. To rejoin, delete only DATA-DIR/server and start it with -join")
	}
	return api.Errorf(api.CodeForbidden, "this node was removed from the cluster. To rejoin, restart it once with -new-identity")
}

func (s *Service) authenticateClient(ctx context.Context, p identity.Peer) error {
	deadline := time.Now().Add(memberWait)
	for {
		changed := s.replica.Watch(fsm.WatchKey{Table: fsm.TableTrust})
		m, err := s.memberWithKey(p.Role, p.ID, p.PublicKey)
		if err != nil {
			return api.Errorf(api.CodeNodeRemoved, "%w", err)
		}
		k, err := s.keyring.Keys()
		if err == nil {
			if !k.Root.Signed(p) || s.replica.Time().After(p.Expires) {
				return errNotMember
			}
			if m != nil {
				return nil
			}
			err = errNotMember
		}
		if !time.Now().Before(deadline) || !signal.Wait(ctx, changed, deadline) {
			return err
		}
	}
}

// authenticateServer recognizes a server by its key. It must work without the state and with expired certificates,
// because servers have to elect a leader before they can load the state and sign new certificates.
func (s *Service) authenticateServer(p identity.Peer) error {
	if identity.ServerID(p.PublicKey) != p.ID {
		return errNotMember
	}
	m, err := s.memberWithKey(p.Role, p.ID, p.PublicKey)
	if err != nil {
		return api.Errorf(api.CodeNodeRemoved, "%w", err)
	}
	if m != nil || s.replica.InConfiguration(p.ID) {
		return nil
	}
	if _, known := s.roster.Server(p.ID); known && !s.credentials.Joined() {
		return nil // before this server has joined, gossip only shows servers that have the same bootstrap key
	}
	// This server may be new or may have fallen behind. See also checkInConfiguration.
	if s.credentials.VerifyServer(p) != nil {
		return errNotMember
	}
	return nil
}

// checkInConfiguration rejects servers that are not in the Raft configuration, unless this server has no leader.
// Without a leader, the local configuration may be out of date.
func (s *Service) checkInConfiguration(id string) error {
	if _, leader := s.replica.Raft().LeaderWithID(); leader == "" || s.isPeer(id) {
		return nil
	}
	return notPeer(id)
}

// isPeer reports whether a server is a Raft peer. The leader always counts, because it contacts a new server before
// that server receives the configuration.
func (s *Service) isPeer(id string) bool {
	_, leader := s.replica.Raft().LeaderWithID()
	return string(leader) == id || s.replica.InConfiguration(id)
}

func notPeer(id string) error {
	return api.Errorf(api.CodeForbidden, "server %.8s is not in the cluster's Raft configuration", id)
}

// noteRefusal records that a machine was rejected. action is "connect" or "join".
func (s *Service) noteRefusal(action string, from net.Addr, err error) {
	s.logger.Debug("refused a machine", "action", action, "from", from, "error", err)
	if api.NothingWritten(err) && api.CodeOf(err) != api.CodeBusy { // don't audit failures caused by a missing leader
		return
	}
	detail := err.Error()
	if api.CodeOf(err) == api.CodeInvalid { // Such an error quotes what a stranger has sent.
		detail = "invalid request"
	}
	s.audit.RecordRefusal(api.AuditEntry{Action: "machine." + action, From: dispatcher.HostOf(from), Detail: detail})
}

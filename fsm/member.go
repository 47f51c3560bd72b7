package fsm

import (
	"bytes"

	"cube/api"
)

// AcceptMember adds a machine's key. It does nothing if the machine is already a member.
type AcceptMember struct {
	Member     api.MemberKey
	Grantor    string `json:",omitempty"` // see sponsorFor
	Invitation string `json:",omitempty"` // ID of the invitation to use, if any
}

func (b *AcceptMember) apply(s *state, who string) Result {
	m := b.Member
	if old := s.trust.member(m.ID); old != nil {
		sameMember := old.Role == m.Role && bytes.Equal(old.PublicKey, m.PublicKey)
		if old.Revoked || !sameMember {
			return refused(s.index, api.Errorf(api.CodeConflict, "ID %.8s is already in use or has been revoked. Restart a client with -new-identity. For a server, delete only DATA-DIR/server", m.ID))
		}
		if m.Admission != nil {
			// The machine showed a new code before it learned that it was already accepted.
			again := *old
			again.Admission = m.Admission
			s.trust.setMember(&again)
			s.touch(WatchKey{Table: TableTrust})
		}
		return s.done()
	}
	var err error
	if b.Invitation != "" {
		m.Sponsor, err = s.useNodeInvitation(b.Invitation, m.Role)
	} else {
		m.Sponsor, err = s.sponsorFor(b.Grantor)
	}
	if err != nil {
		return refused(s.index, err)
	}
	m.AcceptedBy, m.AcceptedAt = who, s.time()
	s.trust.setMember(&m)
	s.touch(WatchKey{Table: TableTrust})
	return s.done()
}

// RevokeMember permanently revokes a machine's key. It does nothing if the ID is unknown.
type RevokeMember struct {
	ID    string
	Later bool `json:",omitempty"` // mark the member as leaving (api.MemberKey.Leaving) instead of revoking the key now
}

func (b *RevokeMember) apply(s *state, _ string) Result { return s.revokeMember(b) }

func (s *state) revokeMember(b *RevokeMember) Result {
	if old := s.trust.member(b.ID); old != nil && !old.Revoked {
		m := *old
		m.Leaving = b.Later
		if !m.Leaving {
			m.Revoked = true
			m.ClusterKey = nil
		}
		s.trust.setMember(&m)
		s.touch(WatchKey{Table: TableTrust})
	}
	return s.done()
}

// SetEdgePermission sets api.MemberKey.Edge. Giving the permission also accepts the node's public addresses.
type SetEdgePermission struct {
	Node    string
	Allowed bool
}

func (b *SetEdgePermission) apply(s *state, _ string) Result {
	old := s.trust.member(b.Node)
	if old == nil || old.Revoked {
		return refused(s.index, api.Errorf(api.CodeNotFound, "node %.8s is not a member of the cluster", b.Node))
	}
	m := *old
	m.Edge = b.Allowed
	m.EdgeAddresses.Recorded = false
	s.trust.setMember(&m)
	if row, ok := s.nodes.get(b.Node); ok {
		s.recordEdgeAddresses(row.node)
	}
	s.touch(WatchKey{Table: TableTrust})
	s.touch(WatchKey{Table: TableCertificates})
	return s.done()
}

// EdgeAllowed reports whether a node may receive the private keys of certificates.
func (s *Snapshot) EdgeAllowed(node string) bool {
	m := s.trust.member(node)
	return m != nil && m.Edge && !m.Revoked
}

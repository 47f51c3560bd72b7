package fsm

import (
	"bytes"

	"cube/api"
)

// TrustState is the complete contents of the trust tables. It is set when a cluster is created or restored.
type TrustState struct {
	Trust       api.Trust
	Members     []api.MemberKey
	Invitations []api.NodeInvitation `json:",omitempty"`
}

// TrustState returns a copy of the trust tables.
func (s *Snapshot) TrustState() *TrustState {
	out := &TrustState{}
	if s.trust.root != nil {
		out.Trust = *s.trust.root
	}
	for m := range s.MemberKeys() {
		out.Members = append(out.Members, *m)
	}
	for i := range s.NodeInvitations() {
		out.Invitations = append(out.Invitations, *i)
	}
	return out
}

// replaceTrust replaces the trust tables. It does nothing if t is nil.
func (s *state) replaceTrust(t *TrustState) {
	if t == nil {
		return
	}
	s.trust = newTrustTables()
	s.trust.root = &t.Trust
	for _, m := range t.Members {
		s.trust.setMember(&m)
	}
	for _, i := range t.Invitations {
		s.trust.invitations.Set(&i)
	}
	s.touch(WatchKey{Table: TableTrust})
}

// SetTrust replaces the root CA or the gossip keys. The version must be one higher than the current one, so that
// concurrent rotations can't overwrite each other.
type SetTrust struct{ Trust api.Trust }

func (*SetTrust) kind() Kind { return kindSetTrust }

func (s *state) setTrust(b *SetTrust) Result {
	if s.trust.root == nil || b.Trust.Version != s.trust.root.Version+1 {
		return refused(s.index, api.Errorf(api.CodeBusy, "the cluster's keys have just changed: try again"))
	}
	s.trust.root = &b.Trust
	s.touch(WatchKey{Table: TableTrust})
	return s.done()
}

// AcceptMember adds a machine's key. It does nothing if the machine is already a member.
type AcceptMember struct {
	Member     api.MemberKey
	Invitation string `json:",omitempty"` // ID of the invitation to use, if any
}

func (*AcceptMember) kind() Kind { return kindAcceptMember }

func (s *state) acceptMember(b *AcceptMember, who string) Result {
	m := b.Member
	if old := s.trust.member(m.ID); old != nil {
		if old.Revoked || old.Role != m.Role || !bytes.Equal(old.PublicKey, m.PublicKey) {
			return refused(s.index, api.Errorf(api.CodeConflict, "the ID %.8s is taken or has been revoked. "+
				"Start the client with -new-identity, or the server with an empty data directory", m.ID))
		}
		return s.done()
	}
	if b.Invitation != "" {
		if err := s.useNodeInvitation(b.Invitation, m.Role); err != nil {
			return refused(s.index, err)
		}
	}
	m.AcceptedBy, m.AcceptedAt = who, s.time()
	s.trust.setMember(&m)
	s.touch(WatchKey{Table: TableTrust})
	return s.done()
}

// RevokeMember permanently revokes a machine's key. It does nothing if the ID is unknown.
type RevokeMember struct {
	ID    string
	Later bool `json:",omitempty"` // set api.MemberKey.Leaving instead of revoking the key now
}

func (*RevokeMember) kind() Kind { return kindRevokeMember }

func (s *state) revokeMember(b *RevokeMember) Result {
	if old := s.trust.member(b.ID); old != nil && !old.Revoked {
		m := *old
		if m.Leaving = b.Later; !m.Leaving {
			m.Revoked = true
			m.ClusterKey = nil
		}
		s.trust.setMember(&m)
		s.touch(WatchKey{Table: TableTrust})
	}
	return s.done()
}

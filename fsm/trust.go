package fsm

import (
	"iter"

	"cube/api"
	"cube/fsm/rowtree"
	"cube/internal/model"
)

// trustTables records which machines belong to the cluster. Stored rows are immutable.
type trustTables struct {
	root         *model.Trust // nil until the cluster is initialized
	members      rowtree.Dense[*api.MemberKey]
	revoked      int // number of members with Revoked set
	revokedNodes int // number of revoked members that are clients
	invitations  rowtree.Dense[*api.NodeInvitation]
	restartLock  RestartLock
}

func newTrustTables() trustTables {
	return trustTables{
		members:     rowtree.NewDense(func(a, b *api.MemberKey) bool { return a.ID < b.ID }),
		invitations: rowtree.NewDense(func(a, b *api.NodeInvitation) bool { return a.ID < b.ID }),
	}
}

func (t trustTables) copy() trustTables {
	t.members, t.invitations = t.members.Copy(), t.invitations.Copy()
	return t
}

func (t *trustTables) member(id string) *api.MemberKey {
	m, _ := t.members.Get(&api.MemberKey{ID: id})
	return m
}

func (t *trustTables) setMember(m *api.MemberKey) {
	if old, replaced := t.members.Set(m); replaced && old.Revoked {
		t.countRevoked(old.Role, -1)
	}
	if m.Revoked {
		t.countRevoked(m.Role, 1)
	}
}

func (t *trustTables) countRevoked(role api.Role, delta int) {
	t.revoked += delta
	if role == api.RoleClient {
		t.revokedNodes += delta
	}
}

// Trust returns the cluster's root CA and gossip keys, or nil if the cluster is not initialized yet.
func (s *Snapshot) Trust() *model.Trust { return s.trust.root }

// MemberKey returns the key of the server or client with the given ID, or nil if it was never a member.
func (s *Snapshot) MemberKey(id string) *api.MemberKey { return s.trust.member(id) }

// MemberKeys iterates over all members, including revoked ones, in ID order.
func (s *Snapshot) MemberKeys() iter.Seq[*api.MemberKey] { return s.trust.members.Scan }

// RevokedMembers returns the number of revoked members.
func (s *Snapshot) RevokedMembers() int { return s.trust.revoked }

// RevokedNodes returns the number of revoked clients.
func (s *Snapshot) RevokedNodes() int { return s.trust.revokedNodes }

// ActiveMembers returns the number of servers and clients that haven't been revoked.
func (s *Snapshot) ActiveMembers() int { return s.trust.members.Len() - s.trust.revoked }

// NodeInvitation returns the invitation with the given ID, or nil. The invitation may have expired.
func (s *Snapshot) NodeInvitation(id string) *api.NodeInvitation {
	i, _ := s.trust.invitations.Get(&api.NodeInvitation{ID: id})
	return i
}

// NodeInvitations iterates over all invitations in ID order. Some may have expired.
func (s *Snapshot) NodeInvitations() iter.Seq[*api.NodeInvitation] { return s.trust.invitations.Scan }

// trustRow is a row in a snapshot. Exactly one field is set.
type trustRow struct {
	Root        *model.Trust        `json:",omitempty"`
	Member      *api.MemberKey      `json:",omitempty"`
	Invitation  *api.NodeInvitation `json:",omitempty"`
	RestartLock *RestartLock        `json:",omitempty"`
}

func (t *trustTables) persist(k *snapshotWriter) {
	write := func(row trustRow) bool {
		k.json(row)
		return k.row()
	}
	if t.root != nil {
		write(trustRow{Root: t.root})
	}
	t.members.Scan(func(m *api.MemberKey) bool { return write(trustRow{Member: m}) })
	t.invitations.Scan(func(i *api.NodeInvitation) bool { return write(trustRow{Invitation: i}) })
	if t.restartLock.Index != 0 {
		write(trustRow{RestartLock: &t.restartLock})
	}
}

func (t *trustTables) restore(r *reader) {
	var row trustRow
	r.json(&row)
	switch {
	case row.Root != nil:
		t.root = row.Root
	case row.Member != nil:
		t.setMember(row.Member)
	case row.Invitation != nil:
		t.invitations.Set(row.Invitation)
	case row.RestartLock != nil:
		t.restartLock = *row.RestartLock
	}
}

// TrustState is the complete contents of the trust tables. It is set when a cluster is created or restored.
type TrustState struct {
	Trust       model.Trust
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

// SetTrust replaces the root CA or the gossip keys. The version must be the current version plus one, so that
// concurrent rotations can't overwrite each other.
type SetTrust struct{ Trust model.Trust }

func (b *SetTrust) apply(s *state, _ string) Result {
	if s.trust.root == nil || b.Trust.Version != s.trust.root.Version+1 {
		return refused(s.index, api.Errorf(api.CodeBusy, "the cluster's keys were modified concurrently: try again"))
	}
	s.trust.root = &b.Trust
	s.touch(WatchKey{Table: TableTrust})
	return s.done()
}

package fsm

import "cube/api"

// SetEdgePermission sets api.MemberKey.Edge.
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
	s.trust.setMember(&m)
	s.touch(WatchKey{Table: TableTrust})
	s.touch(WatchKey{Table: TableCertificates})
	return s.done()
}

// EdgeAllowed reports whether a node may receive the private keys of certificates.
func (s *Snapshot) EdgeAllowed(node string) bool {
	m := s.trust.member(node)
	return m != nil && m.Edge && !m.Revoked
}

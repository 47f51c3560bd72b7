package fsm

import (
	"time"

	"cube/api"
)

// InviteMachines stores an invitation and deletes any expired invitations.
type InviteMachines struct {
	Invitation api.NodeInvitation
	Grantor    string `json:",omitempty"` // see sponsorFor
}

func (b *InviteMachines) apply(s *state, _ string) Result {
	i := b.Invitation
	sponsor, err := s.sponsorFor(b.Grantor)
	if err != nil {
		return refused(s.index, err)
	}
	i.Sponsor = sponsor
	for _, old := range s.trust.invitations.Items() {
		if !s.time().Before(old.Expires) {
			s.trust.invitations.Delete(old)
		}
	}
	s.trust.invitations.Set(&i)
	s.touch(WatchKey{Table: TableTrust})
	return s.done()
}

// RevokeNodeInvitation deletes an invitation. Machines that have already used it remain members.
type RevokeNodeInvitation struct{ ID string }

func (b *RevokeNodeInvitation) apply(s *state, _ string) Result {
	s.trust.invitations.Delete(&api.NodeInvitation{ID: b.ID})
	s.touch(WatchKey{Table: TableTrust})
	return s.done()
}

// CheckNodeInvitation returns an error if the invitation is nil or cannot be used by a machine with the given role.
func CheckNodeInvitation(i *api.NodeInvitation, role api.Role, now time.Time) error {
	command := "cube node invite"
	if role == api.RoleServer {
		command = "cube server invite"
	}
	switch {
	case i == nil || !now.Before(i.Expires):
		return api.Errorf(api.CodeForbidden,
			"the invitation is invalid, has expired or has no uses left. To create a new one, run '%s' on a server",
			command)
	case i.Role != role:
		return api.Errorf(api.CodeForbidden, "the invitation is for a %s. To invite a %s, run '%s' on a server",
			i.Role, role, command)
	}
	return nil
}

func (s *state) useNodeInvitation(id string, role api.Role) (sponsor string, err error) {
	old, _ := s.trust.invitations.Get(&api.NodeInvitation{ID: id})
	if err := CheckNodeInvitation(old, role, s.time()); err != nil {
		return "", err
	}
	used := *old
	used.Remaining--
	if used.Remaining > 0 {
		s.trust.invitations.Set(&used)
	} else {
		s.trust.invitations.Delete(old)
	}
	return used.Sponsor, nil
}

package fsm

import (
	"slices"

	"cube/api"
)

// RevokeRoles deletes the selected grants for the given subjects, along with any invitations that offer those grants.
// Users who are left without a role are logged out.
type RevokeRoles struct {
	Subjects []string
	api.RevokeRequest
}

func (b *RevokeRoles) apply(s *state, _ string) Result {
	selected := slices.DeleteFunc(s.grants.Items(), func(g api.Grant) bool {
		return !slices.Contains(b.Subjects, g.Subject) || !b.Selects(g) || g.Expired(s.time())
	})
	invitations := slices.DeleteFunc(s.tokens.Items(), func(t StoredToken) bool {
		return !slices.Contains(b.Subjects, t.Subject()) || t.Offer == nil || !b.Selects(*t.Offer) ||
			t.Expired(s.time())
	})
	if len(selected) == 0 && len(invitations) == 0 {
		return refused(s.index, api.Errorf(api.CodeNotFound, "%s has no matching grant. See 'cube access list'", b.Who))
	}
	for _, g := range selected {
		s.grants.Delete(g)
	}
	for _, t := range invitations {
		s.deleteToken(t)
	}
	for _, subject := range b.Subjects {
		s.logOutIfNoRole(subject)
	}
	s.touch(WatchKey{Table: TableGrants})
	return s.done()
}

// logOutIfNoRole deletes a user's logins and invitations if the user has no role. Otherwise, those credentials would
// inherit any role that is later granted to the same name.
func (s *state) logOutIfNoRole(subject string) {
	if len(unexpiredGrants(s.grantsOf(subject), s.time())) > 0 {
		return
	}
	for _, t := range s.tokens.Items() {
		if t.Subject() == subject && t.Kind != api.TokenService {
			s.deleteToken(t)
		}
	}
}

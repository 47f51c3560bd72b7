package fsm

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/fsm/rowtree"
)

func newGrants() rowtree.Tree[api.Grant] {
	return rowtree.New(func(a, b *api.Grant) bool {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Namespace, b.Namespace),
			cmp.Compare(a.Role, b.Role)) < 0
	})
}

// GrantRole creates or replaces a grant. The grant's timestamps are set when the entry is applied, so that a retried
// request is identical to the original.
type GrantRole struct {
	Subject string
	Grantor string `json:",omitempty"` // see sponsorFor
	api.GrantRequest
}

func (b *GrantRole) apply(s *state, _ string) Result {
	sponsor, err := s.sponsorFor(b.Grantor)
	if err != nil {
		return refused(s.index, err)
	}
	return s.grantRole(b, sponsor)
}

func (s *state) grantRole(b *GrantRole, sponsor string) Result {
	g := api.Grant{Subject: b.Subject, Who: b.Who, Role: b.Role, Namespace: b.Namespace, By: s.by, At: s.time(),
		Sponsor: sponsor}
	if b.For > 0 {
		g.Expires = g.At.Add(b.For)
	}
	s.putGrant(g)
	return s.done()
}

// sponsorFor returns the sponsor of the access that grantor gives; see api.GrantorFrom. It fails if grantor has no role
// anymore. Otherwise, a request that was authorized just before a person's removal would let them back in.
func (s *state) sponsorFor(grantor string) (string, error) {
	if grantor == "" {
		return "", nil
	}
	if !s.hasRole(grantor) {
		return "", api.Errorf(api.CodeRoleEnded, "your last role was revoked or has expired")
	}
	for _, t := range s.tokens.Items() {
		if t.Kind == api.TokenService && t.Subject() == grantor {
			return t.Sponsor, nil
		}
	}
	return grantor, nil
}

func (s *state) hasRole(subject string) bool {
	return len(unexpiredGrants(s.grantsOf(subject), s.time())) > 0
}

// putGrant stores g. It also deletes expired grants, so no separate cleanup loop is needed.
func (s *state) putGrant(g api.Grant) {
	for _, old := range s.grants.Items() {
		if old.Expired(s.time()) {
			s.deleteGrant(old)
		}
	}
	g.Since = s.index
	if held := s.grantsOf(g.Subject); len(held) > 0 {
		g.Since = held[0].Since
	}
	s.grants.Set(g)
	s.touch(WatchKey{Table: TableGrants})
}

// deleteGrant deletes a grant, and replaces the task tokens that its holders could have seen. Always delete grants with
// it: once a grant is gone, nobody can tell which tokens it exposed.
func (s *state) deleteGrant(g api.Grant) {
	s.grants.Delete(g)
	s.replaceTaskTokens(g)
}

// deleteGrants deletes all of a subject's grants.
func (s *state) deleteGrants(subject string) {
	for _, g := range s.grantsOf(subject) {
		s.deleteGrant(g)
	}
	s.touch(WatchKey{Table: TableGrants})
}

func (t *tables) grantsOf(subject string) []api.Grant {
	return t.grants.While(api.Grant{Subject: subject}, func(g api.Grant) bool { return g.Subject == subject })
}

// GrantsOf returns the subject's grants that are valid at the given time.
func (s *Snapshot) GrantsOf(subject string, now time.Time) []api.Grant {
	return slices.DeleteFunc(unexpiredGrants(s.grantsOf(subject), now), s.Settings().Suspends)
}

// GrantsOfToken is like GrantsOf for a token's holder, who has the grants of several subjects after single sign-on.
func (s *Snapshot) GrantsOfToken(t api.Token, now time.Time) []api.Grant {
	grants := s.GrantsOf(t.Subject(), now)
	for _, subject := range t.Matched {
		grants = append(grants, s.GrantsOf(subject, now)...)
	}
	return grants
}

// Grants returns all grants that have not expired at the given time. Some may be suspended.
func (s *Snapshot) Grants(now time.Time) []api.Grant { return unexpiredGrants(s.grants.Items(), now) }

func unexpiredGrants(grants []api.Grant, now time.Time) []api.Grant {
	return slices.DeleteFunc(grants, func(g api.Grant) bool { return g.Expired(now) })
}

func (s *state) restoreGrant(r *reader) {
	var g api.Grant
	r.json(&g)
	s.grants.Set(g)
}

// RevokeRoles deletes the selected grants for the given subjects, along with any invitations that offer those grants.
// Users who are left without a role are removed; see api.RevokeRequest.
type RevokeRoles struct {
	Subjects []string
	// Held lists other subjects whose grants the person may have used through single sign-on. Their grants are not
	// deleted.
	Held []string `json:",omitempty"`
	api.RevokeRequest
}

func (b *RevokeRoles) apply(s *state, _ string) Result {
	selected := slices.DeleteFunc(s.grants.Items(), func(g api.Grant) bool {
		return !slices.Contains(b.Subjects, g.Subject) || !b.Selects(g) || g.Expired(s.time())
	})
	invitations := slices.DeleteFunc(s.tokens.Items(), func(t StoredToken) bool {
		if !slices.Contains(b.Subjects, t.Subject()) || t.Offer == nil {
			return true
		}
		return !b.Selects(*t.Offer) || t.Expired(s.time())
	})
	// A person whose roles have expired, or whose tokens were kept, can still be removed.
	allRoles := b.Role == "" && b.Namespace == ""
	removes := allRoles && slices.ContainsFunc(b.Subjects, func(subject string) bool {
		tokens, nodeInvitations := s.credentialsOf(subject, b.KeepTokens)
		return len(tokens)+len(nodeInvitations)+len(s.grantsOf(subject))+len(b.Held) > 0
	})
	if len(selected) == 0 && len(invitations) == 0 && !removes {
		return refused(s.index, api.Errorf(api.CodeNotFound, "%s has no matching grant. See 'cube access list'", b.Who))
	}
	for _, g := range selected {
		s.deleteGrant(g)
	}
	for _, t := range invitations {
		s.deleteToken(t)
	}
	for _, subject := range b.Subjects {
		if !s.hasRole(subject) {
			s.removePerson(subject, b.KeepTokens)
		}
	}
	s.replaceTaskTokensFor(b.Held)
	s.touch(WatchKey{Table: TableGrants})
	return s.done()
}

func (s *state) removePerson(subject string, keepTokens bool) {
	s.deleteGrants(subject) // the expired ones
	tokens, nodeInvitations := s.credentialsOf(subject, keepTokens)
	for _, t := range tokens {
		s.deleteToken(t)
	}
	for _, i := range nodeInvitations {
		s.trust.invitations.Delete(i)
		s.touch(WatchKey{Table: TableTrust})
	}
}

// credentialsOf returns the credentials that were issued to a person, or whose secrets were shown to them.
func (s *state) credentialsOf(subject string, keepTokens bool) (tokens []StoredToken, _ []*api.NodeInvitation) {
	for _, t := range s.tokens.Items() {
		own := t.Subject() == subject && !t.Owner
		sponsored := t.Sponsor == subject
		switch t.Kind {
		case api.TokenService:
			own = sponsored && !keepTokens
		case api.TokenInvitation, api.TokenCode:
			own = own || sponsored
		case api.TokenBrowser:
			viaServiceToken := sponsored && t.Parent != "" // signed in with one of the person's service tokens
			own = own || viaServiceToken
		}
		// A single sign-on token can match several subjects. It is included once none of them has a role.
		if own || (slices.Contains(t.Matched, subject) && !slices.ContainsFunc(t.Matched, s.hasRole)) {
			tokens = append(tokens, t)
		}
	}
	others := func(i *api.NodeInvitation) bool { return i.Sponsor != subject }
	return tokens, slices.DeleteFunc(s.trust.invitations.Items(), others)
}

// logOutIfNoRole deletes a user's logins and invitations if the user has no role. Otherwise, those credentials would
// inherit any role that is later granted to the same name.
func (s *state) logOutIfNoRole(subject string) {
	if s.hasRole(subject) {
		return
	}
	for _, t := range s.tokens.Items() {
		if t.Subject() == subject && t.Kind != api.TokenService {
			s.deleteToken(t)
		}
	}
}

package fsm

import "cube/api"

// IssueToken stores a new token. The secret is random, so a retry can't return the original response. Instead, the
// retry replaces the token from the earlier attempt.
type IssueToken struct {
	Token      StoredToken
	Grant      *GrantRole `json:",omitempty"` // only set for service tokens
	Invitation string     `json:",omitempty"` // ID of the invitation or code that the token replaces
}

func (b *IssueToken) apply(s *state, _ string) Result {
	t := b.Token
	var obsolete []StoredToken
	var invitation *StoredToken
	for _, old := range s.tokens.Items() {
		sameHolder := old.Kind == t.Kind && old.Name == t.Name
		switch {
		case !s.tokenValid(old, s.time()), sameHolder && t.RequestID != "" && old.RequestID == t.RequestID:
			obsolete = append(obsolete, old)
		case old.ID == b.Invitation && old.Kind == exchangedFor(t.Kind):
			obsolete = append(obsolete, old)
			invitation = &old
		case sameHolder && t.Kind == api.TokenService:
			return refused(s.index, api.Errorf(api.CodeConflict,
				"a token with this name already exists. Choose another name, or run 'cube token revoke %s' first",
				t.Name))
		}
	}
	if exchangedFor(t.Kind) != "" && invitation == nil {
		return refused(s.index, api.AuthenticationRequired())
	}
	for _, old := range obsolete {
		s.deleteToken(old)
	}
	s.prepareSubject(t)
	s.putToken(t)
	if invitation != nil && invitation.Offer != nil {
		s.putGrant(*invitation.Offer)
	}
	if b.Grant != nil {
		return s.grantRole(b.Grant)
	}
	return s.done()
}

// exchangedFor returns the kind of token that must be redeemed to obtain the given kind, or "" if no exchange is
// required.
func exchangedFor(kind api.TokenKind) api.TokenKind {
	switch kind {
	case api.TokenLogin:
		return api.TokenInvitation
	case api.TokenBrowser:
		return api.TokenCode
	}
	return ""
}

// prepareSubject deletes the subject's stale grants and tokens before the new token is stored.
func (s *state) prepareSubject(t StoredToken) {
	switch {
	case t.Kind == api.TokenService:
		s.deleteGrants(t.Subject()) // A new token must not inherit roles from an old one with the same name.
	case t.Kind == api.TokenInvitation, t.Offer != nil:
		s.logOutIfNoRole(t.Subject()) // The user name may now belong to a different person.
	}
	if t.ForBrowser() {
		s.makeRoomForBrowser(t)
	}
}

package fsm

import (
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/fsm/rowtree"
)

// StoredToken is a row of the token table.
type StoredToken struct {
	api.Token
	Hash      string // SHA-256 of the secret
	RequestID string `json:",omitempty"` // the request that created the token
}

func newTokens() rowtree.Tree[StoredToken] {
	return rowtree.New(func(a, b *StoredToken) bool { return a.ID < b.ID })
}

func tokenKey(id string) StoredToken { return StoredToken{Token: api.Token{ID: id}} }

// RevokeTokens deletes a subject's tokens. The tokens are selected when the entry is applied, so a concurrent login
// can't escape revocation.
type RevokeTokens struct {
	Subject string
	ID      string `json:",omitempty"` // if empty, all of the subject's tokens are revoked
	// Held lists the subjects whose grants the holder may have used to copy a task's token. A logout has none.
	Held []string `json:",omitempty"`
}

func (b *RevokeTokens) apply(s *state, _ string) Result {
	for _, t := range s.tokens.Items() {
		selected := b.ID == "" || b.ID == t.ID
		if t.Subject() == b.Subject && selected {
			s.deleteToken(t)
		}
	}
	s.replaceTaskTokensFor(b.Held)
	return s.done()
}

// RenewLogin resets the expiry time of a login token that is still valid.
type RenewLogin struct{ ID string }

func (b *RenewLogin) apply(s *state, _ string) Result {
	t, ok := s.tokens.Get(tokenKey(b.ID))
	isLogin := ok && t.Kind == api.TokenLogin
	if isLogin && !t.Expired(s.time()) {
		t.Expires = s.time().Add(api.LoginLifetime)
		s.putToken(t)
	}
	return s.done()
}

func (s *state) putToken(t StoredToken) {
	s.tokens.Set(t)
	s.touch(WatchKey{Table: TableTokens})
}

// deleteToken deletes a token and, for a service token, its grants. Users keep their grants, because they can log in
// again.
func (s *state) deleteToken(t StoredToken) {
	s.tokens.Delete(t)
	if t.Kind == api.TokenService {
		s.deleteGrants(t.Subject())
	}
	s.touch(WatchKey{Table: TableTokens})
}

// replaceTokens overwrites the tokens in a restored snapshot.
func (s *state) replaceTokens(tokens []StoredToken) {
	s.tokens = newTokens()
	for _, t := range tokens {
		s.tokens.Set(t)
	}
	s.touch(WatchKey{Table: TableTokens})
}

// Token returns the token with the given ID and reports whether it is valid at the given time.
func (s *Snapshot) Token(id string, now time.Time) (StoredToken, bool) {
	t, ok := s.tokens.Get(tokenKey(id))
	return t, ok && s.tokenValid(t, now)
}

// Tokens returns all tokens that are valid at the given time.
func (s *Snapshot) Tokens(now time.Time) []StoredToken {
	return slices.DeleteFunc(s.tokens.Items(), func(t StoredToken) bool { return !s.tokenValid(t, now) })
}

func (s *state) restoreToken(r *reader) {
	var t StoredToken
	r.json(&t)
	s.tokens.Set(t)
}

// IssueToken stores a new token. The secret is random, so a retry can't return the original response. Instead, the
// retry replaces the token from the earlier attempt.
type IssueToken struct {
	Token      StoredToken
	Grantor    string     `json:",omitempty"` // see sponsorFor
	Grant      *GrantRole `json:",omitempty"` // only set for service tokens
	Invitation string     `json:",omitempty"` // ID of the invitation or code that the token replaces
}

func (b *IssueToken) apply(s *state, _ string) Result {
	t := b.Token
	sponsor, err := s.sponsorFor(b.Grantor)
	if err != nil {
		return refused(s.index, err)
	}
	t.Sponsor = sponsor
	var obsolete []StoredToken
	var invitation *StoredToken
	for _, old := range s.tokens.Items() {
		sameHolder := old.Kind == t.Kind && old.Name == t.Name
		sameRequest := t.RequestID != "" && old.RequestID == t.RequestID
		switch {
		case !s.tokenValid(old, s.time()), sameHolder && sameRequest:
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
	if invitation != nil {
		t.Sponsor = invitation.Sponsor
		s.grantOffer(invitation)
	}
	s.putToken(t)
	if b.Grant != nil {
		return s.grantRole(b.Grant, sponsor)
	}
	return s.done()
}

func (s *state) grantOffer(invitation *StoredToken) {
	if invitation.Offer != nil {
		g := *invitation.Offer
		g.Sponsor = invitation.Sponsor
		s.putGrant(g)
	}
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
	switch {
	case t.ForBrowser():
		s.makeRoomForToken(t, maxBrowserTokens)
	case t.Kind == api.TokenSSO:
		s.makeRoomForToken(t, maxSSOTokens)
	}
}

// maxBrowserTokens is the maximum number of browser tokens per subject. The same limit applies separately to codes.
// Any user with a role can create tokens and codes, so the table would otherwise be unbounded.
const maxBrowserTokens = 50

// maxSSOTokens is higher, because each command of a pipeline gets a token while others may still be running.
const maxSSOTokens = 200

// tokenValid reports whether a stored token can be used. A browser token is only valid while the credential used to
// obtain it remains valid. That credential is either another token or a local account on a server.
func (t *tables) tokenValid(token StoredToken, now time.Time) bool {
	if token.Expired(now) {
		return false
	}
	if token.Parent != "" {
		parent, ok := t.tokens.Get(tokenKey(token.Parent))
		return ok && !parent.Expired(now)
	}
	if _, serverID, isLocal := strings.Cut(token.ActsAs, "@"); isLocal {
		server := t.trust.member(serverID)
		return server == nil || !server.Revoked
	}
	return true
}

// makeRoomForToken deletes the subject's oldest token of the same kind as t if the subject has reached its limit.
func (s *state) makeRoomForToken(t StoredToken, limit int) {
	alike := slices.DeleteFunc(s.tokens.Items(), func(old StoredToken) bool {
		return old.Kind != t.Kind || old.Subject() != t.Subject()
	})
	if len(alike) >= limit {
		s.deleteToken(slices.MinFunc(alike, func(a, b StoredToken) int { return a.CreatedAt.Compare(b.CreatedAt) }))
	}
}

func (s *state) signOutBrowsers() {
	for _, t := range s.tokens.Items() {
		if t.ForBrowser() {
			s.deleteToken(t)
		}
	}
}

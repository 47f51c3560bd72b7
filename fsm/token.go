package fsm

import (
	"slices"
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
}

func (b *RevokeTokens) apply(s *state, _ string) Result {
	for _, t := range s.tokens.Items() {
		if t.Subject() == b.Subject && (b.ID == "" || b.ID == t.ID) {
			s.deleteToken(t)
		}
	}
	return s.done()
}

// RenewLogin resets the expiry time of a login token that is still valid.
type RenewLogin struct{ ID string }

func (b *RenewLogin) apply(s *state, _ string) Result {
	if t, ok := s.tokens.Get(tokenKey(b.ID)); ok && t.Kind == api.TokenLogin && !t.Expired(s.time()) {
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

// replaceTokens overwrites the tokens in a restored snapshot, so that a restore cannot undo a revocation.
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

func (t *tables) persistTokens(k *snapshotWriter) {
	t.tokens.Scan(func(token StoredToken) bool {
		k.json(token)
		return k.row()
	})
}

func (s *state) restoreToken(r *reader) {
	var t StoredToken
	r.json(&t)
	s.tokens.Set(t)
}

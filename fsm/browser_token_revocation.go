package fsm

import (
	"slices"
	"strings"
	"time"
)

// maxBrowserTokens is the maximum number of browser tokens per subject. The same limit applies separately to codes.
// Any user with a role can create tokens and codes, so the table would otherwise be unbounded.
const maxBrowserTokens = 50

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

// makeRoomForBrowser deletes the subject's oldest token of the same kind as t if the subject has reached its limit.
func (s *state) makeRoomForBrowser(t StoredToken) {
	alike := slices.DeleteFunc(s.tokens.Items(), func(old StoredToken) bool {
		return old.Kind != t.Kind || old.Subject() != t.Subject()
	})
	if len(alike) >= maxBrowserTokens {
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

package access

import (
	"context"
	"crypto/subtle"
	"strings"
	"time"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/rest"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/protocol/identity"
)

const (
	tokenIDLength = 16 // A token's ID is a prefix of its hash.
	// loginRenewalInterval is the minimum interval between renewals of a login token, each of which writes a log entry.
	loginRenewalInterval = 24 * time.Hour
)

// Authenticate returns the token or invitation with the given secret. All invalid secrets get the same error,
// except for the genuine token of an instance.
func (s *Service) Authenticate(ctx context.Context, secret string) (api.Token, error) {
	t, err := s.authenticate(ctx, func() (api.Token, error) {
		if t, err := s.tokenWithHash(identity.HashToken(secret)); err == nil {
			return t, nil
		}
		return s.taskToken(secret)
	})
	if t.Kind == api.TokenCode {
		return api.Token{}, api.AuthenticationRequired()
	}
	return t, err
}

// AuthenticateCode is like Authenticate, but only accepts the codes that browsers sign in with.
func (s *Service) AuthenticateCode(ctx context.Context, code string) (api.Token, error) {
	t, err := s.authenticate(ctx, func() (api.Token, error) { return s.tokenWithHash(identity.HashSignInCode(code)) })
	if err == nil && t.Kind != api.TokenCode {
		return api.Token{}, api.AuthenticationRequired()
	}
	return t, err
}

func (s *Service) tokenWithHash(hash string) (api.Token, error) {
	t, valid := s.replica.Snapshot().Token(hash[:tokenIDLength], s.replica.Time())
	if subtle.ConstantTimeCompare([]byte(t.Hash), []byte(hash)) != 1 || !valid {
		return api.Token{}, api.AuthenticationRequired()
	}
	return t.Token, nil
}

// tokenWithID returns an error unless the token is valid. The token of a task has no row to return.
func (s *Service) tokenWithID(id string) (fsm.StoredToken, error) {
	if strings.HasPrefix(id, api.TaskTokenPrefix) {
		_, err := checkTaskToken(s.replica.Snapshot(), id)
		return fsm.StoredToken{}, err
	}
	t, valid := s.replica.Snapshot().Token(id, s.replica.Time())
	if !valid {
		return t, api.AuthenticationRequired()
	}
	return t, nil
}

// UseToken revalidates a token and must be called right before a request is served. The second check is needed because
// the server that authenticated the request may have missed a revocation. On the leader, UseToken also extends the
// lifetime of a login token.
func (s *Service) UseToken(id string) error {
	t, err := s.tokenWithID(id)
	if err != nil {
		return err
	}
	due := t.Kind == api.TokenLogin && t.Expires.Sub(s.replica.Time()) < api.LoginLifetime-loginRenewalInterval
	if due && s.replica.Leadership() != nil {
		// If this fails, the next request tries again.
		_, _ = s.replica.Apply(&fsm.RenewLogin{ID: id}, replica.LoopOrigin("logins"))
	}
	return nil
}

const (
	catchUpPollInterval = 10 * time.Millisecond
	// maxTokenStaleness is how long a server without a leader keeps accepting tokens, even though they may have been
	// revoked in the meantime. The period is long enough for alerts to fire and for operators to start investigating
	// the outage.
	maxTokenStaleness = 15 * time.Minute
)

func (s *Service) authenticate(ctx context.Context, lookUp func() (api.Token, error)) (api.Token, error) {
	if t, err := lookUp(); err == nil && s.replica.HadLeaderWithin(maxTokenStaleness) {
		return t, nil
	}
	// The token may be so new that this server hasn't applied it yet.
	if !s.catchUpWithLeader(ctx) {
		return api.Token{}, api.Errorf(api.CodeNoLeader,
			"this server cannot verify credentials right now: try again, or run the command as root on a server")
	}
	return lookUp()
}

// catchUpWithLeader waits until this server has applied all entries that the leader has applied. It returns false on
// timeout.
func (s *Service) catchUpWithLeader(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, replica.LeaderWait)
	defer cancel()
	var index uint64
	ok := signal.Retry(ctx, replica.LeaderWait, s.replica.LeaderChanged, func() (done, attempted bool) {
		leader, self, known := s.replica.LeaderInfo()
		if self || !known {
			return self, self
		}
		call, cancel := context.WithCancel(ctx)
		defer cancel()
		defer replica.CancelWhenReplaced(s.replica, leader.ID, 0, cancel)()
		health, err := rest.NewTransportClient(s.peers.Transport(leader.ID)).Health(call)
		if err != nil {
			return false, true
		}
		index = health.Index
		return health.Leading, true
	})
	for ok && s.replica.Snapshot().Index() < index {
		ok = signal.Pause(ctx, catchUpPollInterval)
	}
	return ok
}

// TokenValid reports whether a token is still valid, as far as this server knows. It returns false if the server has
// had no leader for so long that it may have missed a revocation.
func (s *Service) TokenValid(id string) bool {
	_, err := s.tokenWithID(id)
	return err == nil && s.replica.HadLeaderWithin(maxTokenStaleness)
}

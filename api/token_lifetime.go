package api

import "time"

// Token lifetimes.
const (
	LoginLifetime         = 30 * 24 * time.Hour
	defaultTokenLifetime  = 90 * 24 * time.Hour
	maxTokenLifetime      = 10 * 365 * 24 * time.Hour
	defaultUserInvitation = time.Hour
	maxUserInvitation     = 7 * 24 * time.Hour
)

const (
	// BrowserLifetime is long enough for a workday. It can't be extended, which limits how long a stolen browser token
	// can be used.
	BrowserLifetime = 12 * time.Hour

	defaultCodeLifetime = time.Minute
	maxCodeLifetime     = 10 * time.Minute
)

// Complete fills in the default lifetime and validates the name and lifetime.
func (r *TokenRequest) Complete(kind TokenKind) error {
	lifetime, limit := defaultTokenLifetime, maxTokenLifetime
	if kind == TokenInvitation {
		lifetime, limit = defaultUserInvitation, maxUserInvitation
	}
	if r.Browser && kind != TokenInvitation {
		return Errorf(CodeInvalid, "the browser option is only allowed for invitations")
	}
	if r.For == 0 {
		r.For = lifetime
	}
	if r.For < time.Second || r.For > limit {
		return Errorf(CodeInvalid, "the lifetime must be between 1 second and %d days, got %s", limit/(24*time.Hour),
			Brief(r.For))
	}
	if err := CheckName(r.Name); err != nil {
		return Errorf(CodeInvalid, "the name %w", err)
	}
	return nil
}

// Complete fills in the default lifetime and validates the request.
func (r *CodeRequest) Complete() error {
	if r.For == 0 {
		r.For = defaultCodeLifetime
	}
	if r.For < time.Second || r.For > maxCodeLifetime {
		return Errorf(CodeInvalid, "code lifetime must be between 1 second and %s, got %s",
			Brief(maxCodeLifetime), Brief(r.For))
	}
	return nil
}

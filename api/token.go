package api

import (
	"context"
	"time"

	"cube/api/brief"
)

// TokenKind specifies who holds a token and how it expires.
type TokenKind string

const (
	TokenService    TokenKind = "service"    // for CI jobs and monitoring; expires at a fixed time
	TokenLogin      TokenKind = "login"      // for a person; expires when it has not been used for LoginLifetime
	TokenInvitation TokenKind = "invitation" // can be exchanged once for a login token; has no other use
	TokenCode       TokenKind = "code"       // can be exchanged once for a browser token; has no other use
	TokenBrowser    TokenKind = "browser"    // for the web UI; expires after BrowserLifetime
	TokenSSO        TokenKind = "sso"        // for the CLI of a person or pipeline that a provider has identified
	TokenTask       TokenKind = "task"       // for an instance; see TaskAPI
)

// Token describes a credential for the API. It does not contain the secret.
type Token struct {
	ID        string
	Kind      TokenKind
	Name      string // name of the service or person
	CreatedBy string
	Sponsor   string `json:",omitempty"` // see Grant.Sponsor
	CreatedAt time.Time
	Expires   time.Time
	Grants    []Grant `json:",omitempty"` // the holder's current roles; only set in responses
	// Offer is the role that an invitation grants when it is used. The role has no effect before then.
	Offer *Grant `json:",omitempty"`

	// Callers can create a code for their own browser. Both the code and the resulting browser token inherit the
	// caller's identity.
	ActsAs string `json:",omitempty"` // see Caller.Subject
	Owner  bool   `json:",omitempty"` // see Caller.Owner
	Parent string `json:",omitempty"` // ID of the caller's token, if any; this token is invalidated along with it

	// Matched is set after single sign-on. It lists the subjects of the grants whose claims the holder had then.
	Matched []string `json:",omitempty"`
	// Unverified has the names by address, such as "work:alice@example.com", that the holder has given their provider.
	// Anybody may have entered those, so they only serve to recognize the token and to revoke it.
	Unverified []string `json:",omitempty"`
}

// ServiceTokenPrefix begins the subject of a service token.
const ServiceTokenPrefix = "token:"

// Subject returns the Caller.Subject of the token's holder.
func (t *Token) Subject() string {
	switch {
	case t.ActsAs != "":
		return t.ActsAs
	case t.Kind == TokenService:
		return ServiceTokenPrefix + t.Name
	}
	return "user:" + t.Name
}

// Holder returns the name under which the token's holder appears in grants and in the audit log.
func (t *Token) Holder() string {
	if t.Kind == TokenService {
		return t.Subject()
	}
	return t.Name
}

// Caller returns the identity used for requests authenticated with the token.
func (t *Token) Caller(from string) Caller {
	return Caller{Name: t.Holder(), Subject: t.Subject(), Method: AuthToken, TokenID: t.ID, From: from, Owner: t.Owner,
		Browser: t.Kind == TokenBrowser, SSO: len(t.Matched) > 0, Task: t.Kind == TokenTask}
}

// ForBrowser reports whether the token is a browser token, or a code that can be exchanged for one.
func (t *Token) ForBrowser() bool { return t.Kind == TokenBrowser || t.Kind == TokenCode }

// Expired reports whether the token is no longer valid at the given time.
func (t *Token) Expired(now time.Time) bool { return !now.Before(t.Expires) }

// TokenRequest is a request to create a service token or invite a user. An invited user is granted the role on login.
type TokenRequest struct {
	Name      string        // required
	Role      AccessRole    `json:",omitempty"` // optional for a person who already has a role
	Namespace string        `json:",omitempty"` // default: all namespaces
	For       time.Duration `json:",omitempty"` // default: 90 days for a token, 1 hour for an invitation
	Browser   bool          `json:",omitempty"` // invite the user with a code for the web UI
}

// CodeRequest requests a one-time code for signing in from a browser.
type CodeRequest struct {
	For time.Duration `json:",omitempty"` // default: 1 minute
}

// IssuedToken is a new token with its secret. The servers don't store the secret and can't show it again.
type IssuedToken struct {
	Token
	Secret  string
	Address string   // host:port of a server that accepts the token
	Cluster string   // cluster ID
	Servers []string `json:",omitempty"` // host:port of all servers
	Pin     string   // identifies the root CA that signed the servers' certificates
	UI      string   `json:",omitempty"` // URL of the web UI, if it has a dedicated host name

	// For an invitation, the following fields list the user's earlier logins and invitations.
	Existing []Token `json:",omitempty"` // still valid
	Revoked  []Token `json:",omitempty"` // revoked because the person had no role
}

// Tokens is the API for managing the credentials of users and services.
type Tokens interface {
	ListTokens(ctx context.Context, q Query) ([]Token, ReadMeta, error)
	CreateToken(ctx context.Context, r TokenRequest, w WriteMeta) (*IssuedToken, error)
	RevokeTokens(ctx context.Context, nameOrID string, w WriteMeta) ([]Token, error)
	InviteUser(ctx context.Context, r TokenRequest, w WriteMeta) (*IssuedToken, error)
	Login(ctx context.Context, w WriteMeta) (*IssuedToken, error)
	CreateCode(ctx context.Context, r CodeRequest, w WriteMeta) (*IssuedToken, error)
	SignIn(ctx context.Context, w WriteMeta) (*IssuedToken, error)
	Logout(ctx context.Context, w WriteMeta) error
}

// AuthenticationRequired returns the generic error for missing or invalid credentials. The error doesn't reveal why
// authentication failed.
func AuthenticationRequired() error {
	return Errorf(CodeUnauthenticated, "the credentials are missing, invalid or expired: ask an administrator to run 'cube access invite' or 'cube token create'")
}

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
			brief.Duration(r.For))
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
			brief.Duration(maxCodeLifetime), brief.Duration(r.For))
	}
	return nil
}

package api

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// SSO is the API for single sign-on through OpenID Connect. Its callers need no credentials.
type SSO interface {
	ListSSOProviders(ctx context.Context) ([]SSOProvider, error)
	StartSSO(ctx context.Context, r SSOStart) (*SSOAttempt, error)
	FinishSSO(ctx context.Context, r SSOFinish, w WriteMeta) (*IssuedToken, error)
	ExchangeIDToken(ctx context.Context, r IDTokenExchange, w WriteMeta) (*IssuedToken, error)
}

// SSOProvider is an identity provider.
type SSOProvider struct {
	Name string
}

// SSOStart is a request to sign in with a provider.
type SSOStart struct {
	Provider string // required
	Origin   string // required; where the browser returns to: the UI's host or a loopback address, as a URL
	Browser  bool   `json:",omitempty"` // sign in to the web UI instead of the CLI
}

// SSOAttempt is a sign-in that has begun.
type SSOAttempt struct {
	URL      string // the provider's page
	State    string // the callback has this value in its parameter "state"
	Verifier string // a secret that shows who has begun the sign-in
}

// SSOFinish is a request to complete a sign-in.
type SSOFinish struct {
	Verifier string // required; see SSOAttempt
	Callback string // required; the URL to which the provider has sent the browser
}

// IDTokenExchange is a pipeline's request for a token.
type IDTokenExchange struct {
	IDToken string // required
}

// SSOSubjectPrefix starts the Grant.Subject of a ClaimSet.
const SSOSubjectPrefix = "claims:"

// maxClaimSet is enough for a group's full name in a directory.
const maxClaimSet = 512

// ClaimSet stands for everybody whose ID token comes from a provider and has all of some claims.
type ClaimSet struct {
	Provider string
	Claims   []Claim
}

// Claim is a statement in an ID token.
type Claim struct{ Name, Value string }

// CheckProviderName refuses the names that would make a provider's people look like other callers.
func CheckProviderName(name string) error {
	if slices.Contains([]string{"user", "token", "unix", "server", "task"}, name) {
		return Errorf(CodeInvalid, "the name %q is reserved: choose another one", name)
	}
	return checkName("provider", name)
}

// IsClaimSet reports whether a Grant.Who has the form of a ClaimSet.
func IsClaimSet(who string) bool {
	provider, claims, _ := strings.Cut(who, ":")
	return strings.ContainsAny(claims, "=@") && CheckProviderName(provider) == nil
}

// ParseClaimSet parses PROVIDER:CLAIM=VALUE[,CLAIM=VALUE...]. An address by itself is the value of "email". Values
// may have escapes as in a URL.
func ParseClaimSet(who string) (set ClaimSet, _ error) {
	provider, claims, _ := strings.Cut(who, ":")
	set.Provider = provider
	for part := range strings.SplitSeq(claims, ",") {
		name, escaped, found := strings.Cut(part, "=")
		if !found && strings.Contains(part, "@") {
			name, escaped = "email", part
		}
		value, err := url.PathUnescape(escaped)
		if err != nil || name == "" || name != escapeClaim(name) || value == "" {
			return set, Errorf(CodeInvalid, "invalid claim %.80q: use CLAIM=VALUE, as in %.40s:groups=dev. In a value, write a comma as %%2C", part, provider)
		}
		if strings.Contains(escaped, "*") || (name == "email" && value[0] == '@') {
			return set, Errorf(CodeInvalid, "invalid claim %.80q: values match exactly, so there are no wildcards",
				part)
		}
		set.Claims = append(set.Claims, Claim{name, value})
	}
	if len(set.String()) > maxClaimSet {
		return set, Errorf(CodeInvalid, "the claims must not exceed %d bytes", maxClaimSet)
	}
	return set, nil
}

// String returns the canonical form, which needs no quotes in a shell.
func (s ClaimSet) String() string {
	var parts []string
	for _, c := range s.Claims {
		part := escapeClaim(c.Value)
		if c.Name != "email" || !strings.Contains(part, "@") {
			part = c.Name + "=" + part
		}
		parts = append(parts, part)
	}
	slices.Sort(parts)
	return s.Provider + ":" + strings.Join(slices.Compact(parts), ",")
}

func escapeClaim(text string) string {
	var out []byte
	for _, c := range []byte(text) {
		if strings.IndexByte(alphanumerics+"-._:/@+", c) < 0 {
			out = fmt.Appendf(out, "%%%02X", c)
		} else {
			out = append(out, c)
		}
	}
	return string(out)
}

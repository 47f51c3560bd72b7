package api

import (
	"context"
	"crypto/sha256"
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
	// Paste means that the browser returns to the UI's host instead of the CLI's Origin. That page shows the callback.
	Paste bool `json:",omitempty"`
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

// Provider returns the oidc block with the given name.
func (s *Settings) Provider(name string) (OIDCProvider, bool) {
	for _, p := range s.OIDC {
		if p.Name == name {
			return p, true
		}
	}
	return OIDCProvider{}, false
}

// GrantSubject returns the Grant.Subject for a ClaimSet in its canonical form. It has the issuer, so another provider
// that gets the same name inherits nothing. Nor do pipelines inherit from people, whose claims are checked differently.
func (p OIDCProvider) GrantSubject(who string) string {
	subject := SSOSubjectPrefix + who + "#" + p.Issuer
	if p.Audience != "" {
		subject += "#pipelines"
	}
	return subject
}

// HolderSubject returns the Caller.Subject of the person or pipeline with the given claim "sub".
func (p OIDCProvider) HolderSubject(sub string) string {
	holder := fmt.Appendf(nil, "%q %q", p.Issuer, sub)
	return fmt.Sprintf("sso:%.16x", sha256.Sum256(holder))
}

// Suspends reports whether g was made for a provider that the settings no longer have.
func (s *Settings) Suspends(g Grant) bool {
	madeFor := func(p OIDCProvider) bool {
		return strings.HasPrefix(g.Who, p.Name+":") && g.Subject == p.GrantSubject(g.Who)
	}
	return strings.HasPrefix(g.Subject, SSOSubjectPrefix) && !slices.ContainsFunc(s.OIDC, madeFor)
}

// maxClaimSet is enough for a group's full name in a directory.
const maxClaimSet = 512

// ClaimSet stands for everybody whose ID token comes from a provider and has all of some claims.
type ClaimSet struct {
	Provider string
	Claims   []Claim
}

// IsPerson reports whether the set is the name of one account.
func (s ClaimSet) IsPerson() bool {
	if len(s.Claims) != 1 {
		return false
	}
	return s.Claims[0].Name == "email" || s.Claims[0].Name == "sub"
}

// CanonicalEmail returns an address in lower case. It only changes ASCII letters. Unicode's rules turn the Kelvin
// sign into "k", so a stranger could register an address that matches somebody else's.
func CanonicalEmail(address string) string {
	lower := []byte(address)
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	return string(lower)
}

// Claim is a statement in an ID token.
type Claim struct{ Name, Value string }

// IsAllBranches reports whether the claim is ref=*, with which a grant for pipelines says that it means every branch.
// Git allows no * in a name.
func (c Claim) IsAllBranches() bool { return c == Claim{"ref", "*"} }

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
		plainName := name != "" && name == escapeClaim(name)
		if err != nil || !plainName || value == "" {
			return set, Errorf(CodeInvalid, "invalid claim %.80q: use CLAIM=VALUE, as in %.40s:groups=dev. In a value, write a comma as %%2C", part, provider)
		}
		wholeDomain := name == "email" && value[0] == '@'
		wildcard := strings.Contains(escaped, "*") && !Claim{name, value}.IsAllBranches()
		if wholeDomain || wildcard {
			return set, Errorf(CodeInvalid, "invalid claim %.80q: values match exactly, so there are no wildcards",
				part)
		}
		if name == "email" {
			value = CanonicalEmail(value)
		}
		set.Claims = append(set.Claims, Claim{name, value})
	}
	if len(set.String()) > maxClaimSet {
		return set, Errorf(CodeInvalid, "the claims must not exceed %d bytes", maxClaimSet)
	}
	return set, nil
}

// String returns the canonical form, which needs no quotes in a shell, except for ref=*.
func (s ClaimSet) String() string {
	var parts []string
	for _, c := range s.Claims {
		part := escapeClaim(c.Value)
		if c.IsAllBranches() {
			part = c.Value
		}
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

package api

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"cube/api/brief"
)

// AllNamespaces is the Namespace of a grant that applies to the whole cluster.
const AllNamespaces = ""

// Grant gives a role to a user, a service token, a server's local user or a ClaimSet. Grants only add permissions.
type Grant struct {
	Subject   string // matches Caller.Subject
	Who       string // user-facing form of the subject: alice, token:ci, unix:bob@s1 or work:groups=dev
	Role      AccessRole
	Namespace string    `json:",omitempty"`
	Expires   time.Time `json:",omitzero"` // zero if the grant is permanent
	By        string
	At        time.Time
	// Since is the Raft index from which the subject has had some role without a break. A name can be revoked and given
	// out again, and this tells its holders apart.
	Since uint64 `json:",omitempty"`
	// Sponsor is the subject of the person who gave this access, directly or through a chain of service tokens. It is
	// empty for a server's owner, who can't be removed.
	Sponsor string `json:",omitempty"`
	// Suspended means that the settings no longer have the provider that the grant was made for. It is only set in
	// responses.
	Suspended bool `json:",omitempty"`
}

// Expired reports whether the grant has expired at the given time.
func (g *Grant) Expired(now time.Time) bool { return !g.Expires.IsZero() && !now.Before(g.Expires) }

// Allows reports whether the grant includes capability c in the given namespace, which may be AllNamespaces.
func (g *Grant) Allows(c Capability, namespace string) bool {
	if !g.Role.Has(c) {
		return false
	}
	if g.Namespace == AllNamespaces {
		return true
	}
	// A grant for a namespace also covers its previews. A task's grant can name a single preview.
	within := g.Namespace == string(RootNamespace(namespace)) || g.Namespace == namespace
	return within && !c.ClusterWide()
}

// Summary returns a phrase such as "viewer in namespace shop".
func (g *Grant) Summary() string { return string(g.Role) + " " + inNamespace(g.Namespace) }

func inNamespace(namespace string) string {
	if namespace == AllNamespaces {
		return "in all namespaces"
	}
	return "in namespace " + namespace
}

// Grantee returns the name that identifies the caller in grants.
func (c Caller) Grantee() string {
	if c.SSO || strings.HasPrefix(c.Subject, SSOSubjectPrefix) {
		return c.Name
	}
	if c.Method == AuthSocket || strings.HasPrefix(c.Subject, "unix:") { // a local user may use a browser token
		return "unix:" + c.Name
	}
	return strings.TrimPrefix(c.Subject, "user:")
}

// GrantorFrom returns the subject whose roles let the caller in ctx give access to others. It is empty for an owner,
// who needs no role.
func GrantorFrom(ctx context.Context) string {
	if c, _ := CallerFrom(ctx); !c.Owner {
		return c.Subject
	}
	return ""
}

// maxGrantDuration prevents expiration times from overflowing.
const maxGrantDuration = 10 * 365 * 24 * time.Hour

// GrantRequest creates a grant, or updates the expiry time of an existing one.
type GrantRequest struct {
	Who       string        // required; as in Grant.Who
	Role      AccessRole    // required
	Namespace string        `json:",omitempty"` // default: all namespaces
	For       time.Duration `json:",omitempty"` // default: permanent
}

// Check validates all fields except Who, which only a server can resolve.
func (r *GrantRequest) Check() error {
	if r.For < 0 || r.For > maxGrantDuration {
		return Errorf(CodeInvalid, "grant duration must be positive and at most 10 years, got %s",
			brief.Duration(r.For))
	}
	if err := r.Role.Check(); err != nil {
		return err
	}
	return checkGrantNamespace(r.Namespace)
}

func checkGrantNamespace(namespace string) error {
	if namespace == AllNamespaces {
		return nil
	}
	return CheckRootNamespace(namespace)
}

// RevokeRequest removes the grants of a subject. Role and Namespace, if set, narrow down the selection. A person
// who is left without a role is removed: their logins end, and so do the invitations and service tokens that they
// sponsored. The tokens of the tasks that they could reach are replaced. Somebody who uses single sign-on can be
// removed without having a grant of their own.
type RevokeRequest struct {
	Who        string     // required; as in Grant.Who
	Role       AccessRole `json:",omitempty"`
	Namespace  string     `json:",omitempty"` // "*" selects the grants for all namespaces
	KeepTokens bool       `json:",omitempty"` // don't revoke the service tokens of a removed person
}

// Check validates all fields except Who.
func (r *RevokeRequest) Check() error {
	if err := r.Role.Check(); r.Role != "" && err != nil {
		return err
	}
	if r.Namespace == "*" {
		return nil
	}
	return checkGrantNamespace(r.Namespace)
}

// Selects reports whether the role and namespace of g match the request.
func (r *RevokeRequest) Selects(g Grant) bool {
	selectsRole := r.Role == "" || r.Role == g.Role
	selectsNamespace := r.Namespace == "" || r.Namespace == cmp.Or(g.Namespace, "*")
	return selectsRole && selectsNamespace
}

// Revocation is the response to a RevokeRequest.
type Revocation struct {
	Revoked, Remaining []Grant
	Tokens             []Token          `json:",omitempty"` // revoked along with the roles
	NodeInvitations    []NodeInvitation `json:",omitempty"` // likewise
	Kept               Sponsored        `json:",omitzero"`
	NewTaskTokens      []string         `json:",omitempty"` // the jobs whose instances get new tokens
}

// Sponsored is the access that a person has given to others.
type Sponsored struct {
	Tokens          []Token          `json:",omitempty"` // including the logins of invited people
	Grants          []Grant          `json:",omitempty"` // except those of the service tokens above
	NodeInvitations []NodeInvitation `json:",omitempty"`
	Machines        []MemberKey      `json:",omitempty"` // without their keys
}

// AccessQuery asks whether a subject has a capability.
type AccessQuery struct {
	Who        string     // required; as in Grant.Who
	Capability Capability // required; what they want to do
	Namespace  string     // empty asks about all namespaces
}

// Check validates all fields except Who.
func (q *AccessQuery) Check() error {
	if err := q.Capability.Check(); err != nil {
		return err
	}
	return checkGrantNamespace(q.Namespace)
}

// AccessDecision is the response to an AccessQuery.
type AccessDecision struct {
	Allowed bool
	Reason  string
	Grants  []Grant // the grant that allows the access; if none does, all of the subject's grants
}

// Explain is like Allows, but also returns the reason for the decision.
func (p *Permissions) Explain(c Capability, namespace string) *AccessDecision {
	if p.Owner {
		return &AccessDecision{Allowed: true,
			Reason: p.Who + " is root or started the agent on this server, and is therefore an administrator"}
	}
	for _, g := range p.Grants {
		if g.Allows(c, namespace) && p.Allows(c, namespace) {
			day := g.At.Format(time.DateOnly)
			why := fmt.Sprintf("%s has the role %s (granted by %s on %s)", p.Who, g.Summary(), g.By, day)
			return &AccessDecision{Allowed: true, Grants: []Grant{g}, Reason: why}
		}
	}
	return &AccessDecision{Grants: p.Grants, Reason: p.Require(c, namespace).Error()}
}

// CallerInfo describes a caller's identity and grants.
type CallerInfo struct {
	Caller
	Grants []Grant
	// Capabilities lists what the caller may do in each namespace. The entry for AllNamespaces applies to the
	// cluster, and to each namespace that has no entry.
	Capabilities map[string][]Capability
	// LockedOutOf lists the namespaces whose host access takes capabilities from the caller.
	LockedOutOf []string `json:",omitempty"`
}

// Access is the API for managing grants.
type Access interface {
	ListGrants(ctx context.Context, q Query) ([]Grant, ReadMeta, error)
	GrantRole(ctx context.Context, r GrantRequest, w WriteMeta) (*Grant, error)
	RevokeRoles(ctx context.Context, r RevokeRequest, w WriteMeta) (*Revocation, error)
	ExplainAccess(ctx context.Context, q AccessQuery) (*AccessDecision, error)
	WhoAmI(ctx context.Context) (*CallerInfo, error)
}

// MayGrant returns an error unless the caller may create g. Temporary administrators cannot create a grant that expires
// after their own access does.
func (p *Permissions) MayGrant(g Grant) error {
	if err := p.Require(CapAccess, AllNamespaces); err != nil {
		return err
	}
	for _, own := range p.Grants {
		temporaryAdmin := own.Allows(CapAccess, AllNamespaces) && !own.Expires.IsZero()
		if temporaryAdmin && !g.Expired(own.Expires) {
			return Errorf(CodeForbidden, "%s is an administrator until %s and cannot grant a role beyond that time: use a shorter -for", p.Who, own.Expires.Format(time.RFC3339))
		}
	}
	return nil
}

package api

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api/brief"
)

// Permissions is a snapshot of what a caller is allowed to do, taken when a request arrives. It is immutable. The zero
// value allows nothing.
type Permissions struct {
	Who    string // see Caller.Grantee
	Owner  bool   // see Caller.Owner
	Task   bool   // see Caller.Task
	Grants []Grant
	// HostNamespaces lists the namespaces with host access. There, a caller without CapHost can only look.
	HostNamespaces []string
}

type permissionsKey struct{}

// WithPermissions returns a context that restricts a request to p.
func WithPermissions(ctx context.Context, p *Permissions) context.Context {
	return context.WithValue(ctx, permissionsKey{}, p)
}

// PermissionsFrom returns the permissions of a request. If WithPermissions was not called, an owner has full access.
// Any other caller has none, and neither has a context without a caller.
func PermissionsFrom(ctx context.Context) *Permissions {
	if p, ok := ctx.Value(permissionsKey{}).(*Permissions); ok {
		return p
	}
	c, _ := CallerFrom(ctx)
	return &Permissions{Who: c.Name, Owner: c.Owner}
}

// Allows reports whether the caller has capability c in the given namespace, which may be AllNamespaces.
func (p *Permissions) Allows(c Capability, namespace string) bool {
	return p.granted(c, namespace) && p.blockedBy(c, namespace) == ""
}

// granted is like Allows, but ignores host access.
func (p *Permissions) granted(c Capability, namespace string) bool {
	return p.Owner || slices.ContainsFunc(p.Grants, func(g Grant) bool { return g.Allows(c, namespace) })
}

// AllowsAnywhere reports whether the caller was granted capability c in at least one namespace.
func (p *Permissions) AllowsAnywhere(c Capability) bool {
	return p.Owner || slices.ContainsFunc(p.Grants, func(g Grant) bool { return g.Allows(c, g.Namespace) })
}

// ByNamespace returns the caller's capabilities, keyed by namespace. It has an entry for each namespace in which the
// caller has a grant or is locked out. The entry for AllNamespaces applies to the others.
func (p *Permissions) ByNamespace() map[string][]Capability {
	held := map[string][]Capability{AllNamespaces: nil}
	for _, g := range p.Grants {
		held[g.Namespace] = nil
	}
	for namespace := range held {
		held[namespace] = slices.DeleteFunc(Capabilities(), func(c Capability) bool { return !p.granted(c, namespace) })
	}
	for _, marked := range p.LockedOutOf() {
		held[marked] = slices.DeleteFunc(Capabilities(), func(c Capability) bool { return !p.Allows(c, marked) })
	}
	return held
}

// Sees reports whether the caller may view the object with the given name, such as shop:web or shop:web[2].
func (p *Permissions) Sees(name string) bool {
	if p.Owner {
		return true
	}
	namespace, _ := SplitName(name)
	return p.Allows(CapRead, namespace)
}

// SeesAll reports whether responses can be sent without filtering.
func (p *Permissions) SeesAll() bool { return p.Allows(CapRead, AllNamespaces) }

// Require is like Allows, but returns a CodeForbidden error that explains which capability is missing and how to get
// it.
func (p *Permissions) Require(c Capability, namespace string) error {
	if p.Allows(c, namespace) {
		return nil
	}
	marked := p.blockedBy(c, namespace)
	if marked == "" {
		return p.refusal(c, namespace)
	}
	// Only those who can see the namespace learn that it has host access.
	if p.granted(CapRead, namespace) && RoleDeveloper.Has(c) {
		return Errorf(CodeForbidden, "namespace %s has host access, so %w", marked, p.refusal(CapHost, marked))
	}
	return p.refusal(c, namespace)
}

func (p *Permissions) refusal(c Capability, namespace string) error {
	if p.Task {
		return p.taskRefusal(c, namespace)
	}
	namespace = string(RootNamespace(namespace))
	flag := " -namespace " + namespace
	if namespace == AllNamespaces || c.ClusterWide() {
		namespace = AllNamespaces
		flag = ""
	}
	suggested := c.Roles()[0]
	if suggested == RoleCI && !strings.HasPrefix(p.Who, "token:") {
		suggested = RoleDeveloper
	}
	ask := "Ask"
	if hint := p.NamespaceHint(c); hint != "" && namespace == DefaultNamespace {
		ask = hint + ". Otherwise, ask"
	}
	err := Errorf(CodeForbidden, "%s needs the %q capability %s, but has %s", p.Who, c, inNamespace(namespace),
		p.roles())
	if IsClaimSet(p.Who) { // Only an administrator can tell which claims should get the role.
		return err.WithHint("%s an administrator for a role that has it, and sign in again", ask)
	}
	return err.WithHint("%s an administrator to run 'cube access grant %s %s%s'", ask, p.Who, suggested, flag)
}

// taskRefusal has no advice about grants, because nobody can grant anything to a task.
func (p *Permissions) taskRefusal(c Capability, namespace string) error {
	if len(p.Grants) == 0 {
		return Errorf(CodeForbidden, "this task's token has lost its role, because the task's submitter no longer has it").
			WithHint("Somebody with that role must run the task file again")
	}
	return Errorf(CodeForbidden, "this request needs the %q capability %s, but the task's token has %s", c,
		inNamespace(namespace), p.roles())
}

// NamespaceHint explains how to select a namespace in which the caller has capability c. It returns "" if there is no
// such namespace, or if the caller already has the capability in the default namespace.
func (p *Permissions) NamespaceHint(c Capability) string {
	i := slices.IndexFunc(p.Grants, func(g Grant) bool { return g.Allows(c, g.Namespace) })
	if i < 0 || p.Allows(c, DefaultNamespace) {
		return ""
	}
	return fmt.Sprintf("To work in %[1]s, use -namespace %[1]s or set CUBE_NAMESPACE=%[1]s", p.Grants[i].Namespace)
}

// RequireFor calls Require with the namespace of the named object.
func (p *Permissions) RequireFor(c Capability, name string) error {
	namespace, _ := SplitName(name)
	return p.Require(c, namespace)
}

// RequireAnywhere is like AllowsAnywhere, but returns an error.
func (p *Permissions) RequireAnywhere(c Capability) error {
	switch {
	case p.AllowsAnywhere(c):
		return nil
	case len(p.Grants) > 0:
		return p.Require(c, p.Grants[0].Namespace)
	}
	return p.Require(c, DefaultNamespace)
}

func (p *Permissions) roles() string {
	var held []string
	for _, g := range p.Grants {
		held = append(held, g.Summary())
	}
	switch len(held) {
	case 0:
		return "no role"
	case 1:
		return "only the role " + held[0]
	}
	return "only the roles " + brief.List(held, 3)
}

// Includes reports whether p was granted everything that the given grants allow.
func (p *Permissions) Includes(grants []Grant) bool {
	for _, g := range grants {
		for _, c := range Capabilities() {
			if g.Allows(c, g.Namespace) && !p.granted(c, g.Namespace) {
				return false
			}
		}
	}
	return true
}

// NextExpiry returns the earliest expiry time among the grants, or the zero time if all grants are permanent.
func (p *Permissions) NextExpiry() (first time.Time) {
	for _, g := range p.Grants {
		if first.IsZero() || g.Expired(first) {
			first = g.Expires
		}
	}
	return first
}

// Key returns a cache key. Two callers share a key only if the same query returns the same response for both.
func (p *Permissions) Key() string {
	if p.Owner {
		return ""
	}
	var key strings.Builder
	key.WriteString(p.Who + "\n") // error messages include the caller's name
	for _, g := range p.Grants {
		key.WriteString(string(g.Role) + " " + g.Namespace + "\n")
	}
	key.WriteString(strings.Join(p.HostNamespaces, " "))
	return key.String()
}

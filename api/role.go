package api

import (
	"slices"
	"strings"
)

// Capability is a class of operations that a role allows. Every API route requires exactly one.
type Capability string

// These capabilities apply to a namespace.
const (
	CapRead        Capability = "read"         // view jobs, instances, events, volumes and nodes
	CapLogs        Capability = "logs"         // read instance logs
	CapRun         Capability = "run"          // submit, change and stop jobs
	CapExec        Capability = "exec"         // run commands in instances
	CapSecretUse   Capability = "secret-use"   // list secrets and certificates, and refer to them in jobs
	CapSecretWrite Capability = "secret-write" // set, revert and delete secrets and certificates
	CapSecretRead  Capability = "secret-read"  // read secret values
	CapHost        Capability = "host"         // use raw_exec, host access and volumes, expose and wildcard routes
)

// These capabilities affect the whole cluster. A grant that is limited to a namespace never includes them.
const (
	CapNode     Capability = "node"     // accept, drain and remove client nodes; rebalance
	CapAudit    Capability = "audit"    // read and verify the audit log
	CapAccess   Capability = "access"   // manage grants and tokens
	CapOperator Capability = "operator" // manage servers, keys, snapshots and quotas; RoleOperator lacks it
)

// Capabilities lists all capabilities.
func Capabilities() []Capability {
	return []Capability{CapRead, CapLogs, CapRun, CapExec, CapSecretUse, CapSecretWrite, CapSecretRead, CapHost,
		CapNode, CapAudit, CapAccess, CapOperator}
}

// ClusterWide reports whether c requires a grant for all namespaces.
func (c Capability) ClusterWide() bool {
	return c == CapNode || c == CapAudit || c == CapAccess || c == CapOperator
}

// Check returns an error if c is not a known capability.
func (c Capability) Check() error { return checkChoice("capability", c, Capabilities()) }

// Roles returns the roles that include c, least powerful first.
func (c Capability) Roles() []AccessRole {
	return slices.DeleteFunc(AccessRoles(), func(r AccessRole) bool { return !r.Has(c) })
}

// AccessRole is a named set of capabilities. It is unrelated to Role, which distinguishes servers from clients.
type AccessRole string

const (
	RoleViewer    AccessRole = "viewer"
	RoleCI        AccessRole = "ci"
	RoleDeveloper AccessRole = "developer"
	RoleOperator  AccessRole = "operator"
	RoleAdmin     AccessRole = "admin"
)

// AccessRoles lists the roles, least powerful first.
func AccessRoles() []AccessRole {
	return []AccessRole{RoleViewer, RoleCI, RoleDeveloper, RoleOperator, RoleAdmin}
}

// Has reports whether the role includes c.
func (r AccessRole) Has(c Capability) bool {
	switch r {
	case RoleViewer:
		return c == CapRead || c == CapLogs
	case RoleCI:
		return c == CapRead || c == CapRun || c == CapSecretUse
	case RoleDeveloper:
		return RoleViewer.Has(c) || RoleCI.Has(c) || c == CapExec || c == CapSecretWrite
	case RoleOperator:
		return RoleDeveloper.Has(c) || c == CapHost || c == CapNode || c == CapAudit
	}
	return r == RoleAdmin
}

// Check returns an error if r is not a known role.
func (r AccessRole) Check() error { return checkChoice("role", r, AccessRoles()) }

func checkChoice[T ~string](what string, got T, choices []T) error {
	if slices.Contains(choices, got) {
		return nil
	}
	var similar []T
	for _, c := range choices {
		if got != "" && strings.HasPrefix(string(c), strings.ToLower(string(got))) {
			similar = append(similar, c)
		}
	}
	if len(similar) > 0 {
		return Errorf(CodeInvalid, "unknown %s %.40q; did you mean %s?", what, got, joinChoices(similar))
	}
	return Errorf(CodeInvalid, "unknown %s %.40q: must be %s", what, got, joinChoices(choices))
}

// joinChoices formats the choices as a list, such as "a, b or c".
func joinChoices[T ~string](choices []T) string {
	var b strings.Builder
	for i, c := range choices {
		separator := ", "
		if i == len(choices)-1 {
			separator = " or "
		}
		if i > 0 {
			b.WriteString(separator)
		}
		b.WriteString(string(c))
	}
	return b.String()
}

package api

import "slices"

// Host access belongs to a namespace, because its jobs share volumes, secrets and images. While a namespace has a job
// version that reaches its node, callers without CapHost are locked out: they have read-only access.

// ReachesHost reports whether this version gives its namespace host access; see Task.ReachesHost.
func (j *Job) ReachesHost() bool { return slices.ContainsFunc(j.Tasks, (*Task).ReachesHost) }

// IsReadOnly reports whether c neither changes nor enters anything. CapSecretUse needs CapRun to do more than list.
func (c Capability) IsReadOnly() bool { return c == CapRead || c == CapLogs || c == CapSecretUse }

// LosesToHostAccess reports whether host access in the namespace takes a capability from the caller.
func (p *Permissions) LosesToHostAccess(namespace string) bool {
	if p.granted(CapHost, namespace) {
		return false
	}
	return slices.ContainsFunc(Capabilities(), func(c Capability) bool {
		return !c.IsReadOnly() && p.granted(c, namespace)
	})
}

// LockedOutOf returns the namespaces whose host access takes a capability from the caller.
func (p *Permissions) LockedOutOf() []string {
	return slices.DeleteFunc(slices.Clone(p.HostNamespaces), func(n string) bool { return !p.LosesToHostAccess(n) })
}

// blockedBy returns the namespace whose host access keeps the caller from using c in the given one, or "". To use c
// in AllNamespaces, the caller must not be locked out of any.
func (p *Permissions) blockedBy(c Capability, namespace string) string {
	if c.IsReadOnly() {
		return ""
	}
	for _, marked := range p.HostNamespaces {
		concerned := namespace == AllNamespaces || string(RootNamespace(namespace)) == marked
		if concerned && !p.granted(CapHost, marked) {
			return marked
		}
	}
	return ""
}

// NewlyLockedOutOf returns a namespace that the caller has been locked out of since p was taken, or "". current is what
// HostNamespaces would be now.
func (p *Permissions) NewlyLockedOutOf(current []string) string {
	for _, marked := range current {
		if !slices.Contains(p.HostNamespaces, marked) && p.LosesToHostAccess(marked) {
			return marked
		}
	}
	return ""
}

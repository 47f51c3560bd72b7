package api

import (
	"context"
	"strings"
)

// DefaultNamespace is the namespace used for names without a namespace prefix.
const DefaultNamespace = "default"

// Namespaces is the API for listing namespaces and setting their quotas. A namespace exists as long as it has a job or
// a quota. The default namespace always exists.
type Namespaces interface {
	ListNamespaces(ctx context.Context, q Query) ([]*Namespace, ReadMeta, error)
	Namespace(ctx context.Context, name string, q Query) (*Namespace, ReadMeta, error)
	SetQuota(ctx context.Context, name string, change Quota, w WriteMeta) (*Namespace, error)
}

// Namespace is the API representation of a namespace.
type Namespace struct {
	Name string
	Jobs int // includes stopped jobs
	// StoredBytes is how many bytes the namespace's jobs, instances, secrets and image names take in the state; see
	// Quota.Stored.
	StoredBytes int64 `json:",omitempty"`
	QuotaStatus
	Blocked []string `json:",omitempty"` // jobs that are waiting for quota
	// HostJobs lists the jobs of which a retained version has host access. While there is one, changing or entering
	// anything in the namespace needs the host capability.
	HostJobs []string `json:",omitempty"`
	// Preview is set for a preview's namespace. Its jobs also count toward its parent's quota.
	Preview *PreviewStatus `json:",omitempty"`
}

// SplitName splits a name such as "shop:web" into its namespace and unqualified name. It does not validate the name.
func SplitName(name string) (namespace, rest string) {
	if namespace, rest, ok := strings.Cut(name, ":"); ok {
		return namespace, rest
	}
	return DefaultNamespace, name
}

// QualifiedName is the inverse of SplitName. An empty namespace means the default namespace.
func QualifiedName(namespace, name string) string {
	if namespace == "" || namespace == DefaultNamespace {
		return name
	}
	return namespace + ":" + name
}

// NamespaceOf returns the namespace of a name such as "shop:web".
func NamespaceOf(name string) string {
	namespace, _ := SplitName(name)
	return namespace
}

// ShortName returns name without its namespace.
func ShortName(name string) string {
	_, rest := SplitName(name)
	return rest
}

// Namespace returns the namespace that the job belongs to.
func (j *Job) Namespace() string { return NamespaceOf(j.Name) }

// NamespaceFlag returns what keeps a suggested command in a namespace, with a leading space.
func NamespaceFlag(namespace string) string {
	if namespace == DefaultNamespace {
		return ""
	}
	return " -namespace " + namespace
}

// CanonicalName removes the optional prefix from a name in the default namespace. Malformed names such as
// "default:shop:web" are returned unchanged, so canonicalizing a name never changes its namespace.
func CanonicalName(name string) string {
	rest, prefixed := strings.CutPrefix(name, DefaultNamespace+":")
	wellFormed := rest != "" && !strings.Contains(rest, ":")
	if prefixed && wellFormed {
		return rest
	}
	return name
}

// ResolveName returns the canonical form of name. If name has no prefix, it is placed in the given namespace.
func ResolveName(namespace, name string) string {
	if strings.Contains(name, ":") {
		return CanonicalName(name)
	}
	return QualifiedName(namespace, name)
}

package api

import (
	"context"
	"fmt"
	"strings"
)

// DefaultNamespace is the namespace of all names that have no prefix.
const DefaultNamespace = "default"

// Namespaces is the API for listing namespaces and setting their quotas. A namespace exists as long as it has a job or
// a quota. The default namespace always exists.
type Namespaces interface {
	ListNamespaces(ctx context.Context, q Query) ([]*Namespace, ReadMeta, error) // sorted by name
	Namespace(ctx context.Context, name string, q Query) (*Namespace, ReadMeta, error)
	// SetQuota updates only the limits that are set in the change argument. It never stops instances.
	SetQuota(ctx context.Context, name string, change Quota, w WriteMeta) (*Namespace, error)
}

// Namespace is the API representation of a namespace.
type Namespace struct {
	Name string
	Jobs int // includes stopped jobs
	QuotaStatus
	Blocked []string `json:",omitempty"` // jobs that are waiting for quota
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

// CanonicalName removes the optional prefix from a name in the default namespace. Malformed names such as
// "default:shop:web" are returned unchanged, so canonicalizing a name never changes its namespace.
func CanonicalName(name string) string {
	if rest, ok := strings.CutPrefix(name, DefaultNamespace+":"); ok && rest != "" && !strings.Contains(rest, ":") {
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

// CheckNamespace validates the name of a namespace.
func CheckNamespace(namespace string) error { return checkName("namespace", namespace) }

// CheckQualifiedName is like CheckName, but accepts a namespace prefix.
func CheckQualifiedName(name string) error {
	namespace, rest := SplitName(name)
	if rest != name && (namespace == "" || rest == "" || strings.Contains(rest, ":")) {
		return fmt.Errorf("must have the form name or namespace:name")
	}
	if err := CheckName(namespace); err != nil {
		return fmt.Errorf("has an invalid namespace: it %w", err)
	}
	return CheckName(rest)
}

// CheckJobName validates the name of a job. Callers should prefix the error with the name.
func CheckJobName(name string) error {
	if ShortName(name) == "ns" {
		return fmt.Errorf("is reserved for namespaces in DNS names: choose another name")
	}
	return CheckQualifiedName(name)
}

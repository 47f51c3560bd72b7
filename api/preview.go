package api

import (
	"context"
	"strings"
	"time"
)

// Previews is the API for ending previews. A submission to a preview's namespace creates or renews one.
type Previews interface {
	DeletePreview(ctx context.Context, namespace string, w WriteMeta) error
}

// PreviewLifetime is how long a preview outlives its latest submission. It covers a weekend.
const PreviewLifetime = 3 * 24 * time.Hour

// MaxPreviews is the highest value of Quota.Previews.
const MaxPreviews = 500

// Preview is a namespace that deletes itself, such as review--42. It has its own jobs, names, network rules and
// volumes. For everything else, it counts as its parent; see RootNamespace.
type Preview struct {
	Namespace string
	Expires   time.Time
	Deleting  bool `json:",omitempty"` // it has expired, and can no longer be renewed
	// FullNode is the name of the node whose almost full disk made Cube delete the preview's jobs and volumes early.
	// The preview then stays empty until it expires, or until the next submission.
	FullNode string `json:",omitempty"`
}

// PreviewStatus is the API representation of a preview.
type PreviewStatus struct {
	Preview
	WaitsFor []string `json:",omitempty"` // the names of the unreachable nodes that hold up its deletion
}

// previewSeparator is reserved in the names of namespaces: nothing can be stored under such a name unless it is a
// preview. So nodes and edges can tell a preview's parent without the state.
const previewSeparator = "--"

// PreviewNamespace returns the namespace of a parent's preview.
func PreviewNamespace(parent, name string) string { return parent + previewSeparator + name }

// SplitPreview is the inverse of PreviewNamespace. For any other namespace, it returns that and "".
func SplitPreview(namespace string) (parent, name string) {
	parent, name, _ = strings.Cut(namespace, previewSeparator)
	return parent, name
}

// IsPreview reports whether the namespace has the name of a preview.
func IsPreview(namespace string) bool { return strings.Contains(namespace, previewSeparator) }

// Root is a namespace that is not a preview. Only a root has secrets, images, a quota and shares of pools, so what
// keeps those takes this type. Get one from RootNamespace, not by conversion.
type Root string

// Qualify returns the full name of something that the root owns, such as a secret.
func (r Root) Qualify(name string) string { return QualifiedName(string(r), name) }

// RootNamespace returns the namespace whose grants, secrets, images, quota and shares apply to the given one: the
// parent of a preview, or else the namespace itself.
func RootNamespace(namespace string) Root {
	parent, _ := SplitPreview(namespace)
	return Root(parent)
}

// RootNamespaceOf returns the RootNamespace of a name such as "review--42:web".
func RootNamespaceOf(name string) Root { return RootNamespace(NamespaceOf(name)) }

// RootNamespace returns the RootNamespace of the job's namespace.
func (j *Job) RootNamespace() Root { return RootNamespaceOf(j.Name) }

// CheckRootNamespace is like CheckNamespace, for the things that a preview can't have of its own.
func CheckRootNamespace(namespace string) error {
	if err := CheckNamespace(namespace); err != nil || !IsPreview(namespace) {
		return err
	}
	return Errorf(CodeInvalid, "%s names a preview, which has the grants, secrets, images and quota of its parent: use namespace %s", namespace, RootNamespace(namespace))
}

func (q Quota) checkPreviews() error {
	if q.Previews != nil && *q.Previews > MaxPreviews {
		return Errorf(CodeInvalid, "a namespace can have at most %d previews, got %d", MaxPreviews, *q.Previews)
	}
	if q.PreviewDomain == "" {
		return nil
	}
	if q.PreviewDomain == PublicIPHost {
		return Errorf(CodeInvalid, "invalid preview domain %q: previews need host names, so use a domain", PublicIPHost)
	}
	if IsWildcardHost(q.PreviewDomain) {
		return Errorf(CodeInvalid, "invalid preview domain %.80q: leave out the star and its dot", q.PreviewDomain)
	}
	if err := checkHost(q.PreviewDomain); err != nil {
		return Errorf(CodeInvalid, "invalid preview domain %.80q: %w", q.PreviewDomain, err)
	}
	return nil
}

// IsPreview reports whether the job belongs to a preview.
func (j *Job) IsPreview() bool { return IsPreview(j.Namespace()) }

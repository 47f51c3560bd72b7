package cli

import (
	"context"
	"errors"
	"flag"
	"slices"

	"cube/api"
)

func (c *Command) usesNamespace() bool { return c.Namespaced || c.JobArg || c.SecretArg }

func (g *GeneralFlags) declareNamespace(f *flag.FlagSet) {
	f.Func("namespace", "`Namespace` for names without a prefix. Also limits lists to this namespace. Default: the "+
		NamespaceVariable+" environment variable.", func(value string) error {
		if value == "" { // An unset shell variable must not silently select another namespace.
			return errors.New("the namespace must not be empty")
		}
		g.Namespace, g.ExplicitNamespace = value, true
		return nil
	})
}

// InNamespace reports whether the named object should be listed. If no namespace is selected, all objects are listed.
func (s *Session) InNamespace(name string) bool {
	return s.Flags.Namespace == "" || api.NamespaceOf(name) == s.Flags.Namespace
}

// QueryList is like Query, but fails if the caller lacks a capability in the selected namespace. The servers omit
// objects that the caller isn't allowed to see, so the namespace would otherwise look empty.
func QueryList[T any](ctx context.Context, s *Session, read *ReadFlags, c api.Cluster, need api.Capability,
	list func(context.Context, api.Query) ([]T, api.ReadMeta, error)) ([]T, error) {
	if s.Flags.Namespace != "" && !read.Stale { // WhoAmI needs a leader.
		me, err := c.WhoAmI(ctx)
		if err != nil {
			return nil, err
		}
		p := api.Permissions{Who: me.Grantee(), Owner: me.Owner, Grants: me.Grants}
		if err := p.Require(need, s.Flags.Namespace); err != nil {
			return nil, err
		}
	}
	return Query(ctx, s, read, list)
}

// JobsInNamespace filters out the jobs that are not in the selected namespace or its previews.
func (s *Session) JobsInNamespace(jobs []*api.JobSummary) []*api.JobSummary {
	return slices.DeleteFunc(jobs, func(j *api.JobSummary) bool { return !s.Lists(j.Name) })
}

// Lists reports whether a job is in the selected namespace, or in one of its previews.
func (s *Session) Lists(job string) bool {
	return s.InNamespace(job) || string(api.RootNamespaceOf(job)) == s.Flags.Namespace
}

// HintName returns the name to use for a job in a suggested command. If CUBE_NAMESPACE selects another namespace, even
// a job in the default namespace needs a prefix.
func (m *Meta) HintName(job string) string {
	if api.ResolveName(m.Getenv(NamespaceVariable), job) != job {
		return api.DefaultNamespace + ":" + job
	}
	return job
}

// RepeatNamespace reconstructs the -namespace flag for a suggested command, with a leading space.
func (s *Session) RepeatNamespace() string {
	if s.Flags.Namespace == "" {
		return ""
	}
	return " -namespace " + s.Flags.Namespace
}

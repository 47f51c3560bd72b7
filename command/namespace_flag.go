package command

import (
	"context"
	"errors"
	"flag"
	"slices"

	"cube/api"
)

func (c *command) usesNamespace() bool { return c.namespaced || c.jobArg || c.secretArg }

func (g *generalFlags) declareNamespace(f *flag.FlagSet) {
	f.Func("namespace", "`Namespace` for names without a prefix. Also limits lists to this namespace. Default: the "+namespaceVariable+" environment variable.", func(value string) error {
		if value == "" { // An unset shell variable must not silently select another namespace.
			return errors.New("the namespace must not be empty")
		}
		g.namespace, g.explicitNamespace = value, true
		return nil
	})
}

// inNamespace reports whether the named object should be listed. If no namespace is selected, all objects are listed.
func (s *session) inNamespace(name string) bool {
	return s.general.namespace == "" || api.NamespaceOf(name) == s.general.namespace
}

// queryList is like query, but fails if the caller lacks a capability in the selected namespace. The servers omit
// objects that the caller isn't allowed to see, so the namespace would otherwise look empty.
func queryList[T any](ctx context.Context, s *session, read *readFlags, c api.Cluster, need api.Capability,
	list func(context.Context, api.Query) ([]T, api.ReadMeta, error)) ([]T, error) {
	if s.general.namespace != "" && !read.stale { // WhoAmI needs a leader.
		me, err := c.WhoAmI(ctx)
		if err != nil {
			return nil, err
		}
		p := api.Permissions{Who: me.Grantee(), Owner: me.Owner, Grants: me.Grants}
		if err := p.Require(need, s.general.namespace); err != nil {
			return nil, err
		}
	}
	return query(ctx, s, read, list)
}

// jobsInNamespace filters out the jobs that are not in the selected namespace or its previews.
func (s *session) jobsInNamespace(jobs []*api.JobSummary) []*api.JobSummary {
	return slices.DeleteFunc(jobs, func(j *api.JobSummary) bool { return !s.lists(j.Name) })
}

// lists reports whether a job is in the selected namespace, or in one of its previews.
func (s *session) lists(job string) bool {
	return s.inNamespace(job) || string(api.RootNamespaceOf(job)) == s.general.namespace
}

// hintName returns the name to use for a job in a suggested command. If CUBE_NAMESPACE selects another namespace, even
// a job in the default namespace needs a prefix.
func (m *Meta) hintName(job string) string {
	if api.ResolveName(m.Getenv(namespaceVariable), job) != job {
		return api.DefaultNamespace + ":" + job
	}
	return job
}

// repeatNamespace reconstructs the -namespace flag for a suggested command, with a leading space.
func (s *session) repeatNamespace() string {
	if s.general.namespace == "" {
		return ""
	}
	return " -namespace " + s.general.namespace
}

package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/jobspec"
)

const namespaceVariable = "CUBE_NAMESPACE"

func (c *command) usesNamespace() bool { return c.namespaced || c.jobArg || c.secretArg }

func (g *generalFlags) declareNamespace(f *flag.FlagSet) {
	f.Func("namespace", "`Namespace` for names without a prefix. Also limits lists to this namespace. "+
		"Default: the "+namespaceVariable+" environment variable.", func(value string) error {
		if value == "" { // An unset shell variable must not silently select another namespace.
			return errors.New("the namespace must not be empty")
		}
		g.namespace, g.explicitNamespace = value, true
		return nil
	})
}

// applyNamespace determines the namespace for this invocation and adds it to the job argument, if there is one.
func (c *command) applyNamespace(s *session, args []string) (err error) {
	if !c.usesNamespace() {
		return nil
	}
	g, source := &s.general, "-namespace"
	if !g.explicitNamespace {
		g.namespace, source = s.Getenv(namespaceVariable), namespaceVariable
	}
	if err := api.CheckName(g.namespace); g.namespace != "" && err != nil {
		return fmt.Errorf("%s %.80q %w", source, g.namespace, err)
	}
	if c.secretArg {
		args[0] = api.ResolveName(g.namespace, args[0])
		return s.checkNamespaceFlag(args[0])
	}
	if c.jobArg && len(args) > 0 {
		args[0], err = s.qualify(args[0])
	}
	return err
}

// qualify returns the canonical form of a job or job/task argument. A prefix overrides CUBE_NAMESPACE, but must not
// conflict with -namespace. An empty name stays empty.
func (s *session) qualify(name string) (string, error) {
	if name == "" {
		return "", nil
	}
	job, _ := splitName(name)
	if err := api.CheckQualifiedName(job); err != nil && strings.Contains(job, ":") {
		return "", fmt.Errorf("name %.80q %w", job, err)
	}
	full := api.ResolveName(s.general.namespace, job)
	return full + name[len(job):], s.checkNamespaceFlag(full)
}

func (s *session) checkNamespaceFlag(name string) error {
	if s.general.explicitNamespace && !s.inNamespace(name) {
		return fmt.Errorf("%q is in namespace %s, but -namespace is set to %s", api.ShortName(name),
			api.NamespaceOf(name), s.general.namespace)
	}
	return nil
}

// checkFileNamespaces returns an error if the namespace of a job in the file conflicts with -namespace.
func (s *session) checkFileNamespaces(sub api.Submission) error {
	if !s.general.explicitNamespace {
		return nil
	}
	file, err := jobspec.ParseIn(sub.Namespace, []byte(sub.Source), sub.FileName, sub.Variables)
	for i := 0; err == nil && i < len(file.Jobs); i++ {
		err = s.checkNamespaceFlag(file.Jobs[i].Name)
	}
	if err != nil {
		return failed(err, "validating %q", sub.FileName)
	}
	return nil
}

// inNamespace reports whether lists should include name. If no namespace is selected, they include everything.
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

// jobsInNamespace filters out the jobs that are not in the selected namespace.
func (s *session) jobsInNamespace(jobs []*api.JobSummary) []*api.JobSummary {
	return slices.DeleteFunc(jobs, func(j *api.JobSummary) bool { return !s.inNamespace(j.Name) })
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

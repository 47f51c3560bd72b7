package cli

import (
	"fmt"
	"strings"

	"cube/api"
)

// NamespaceVariable is the environment variable that selects a namespace if -namespace is not set.
const NamespaceVariable = "CUBE_NAMESPACE"

// selectNamespace determines the namespace for this invocation.
func (c *Command) selectNamespace(s *Session) error {
	if !c.usesNamespace() {
		return nil
	}
	g, source := &s.Flags, "-namespace"
	if !g.ExplicitNamespace {
		g.Namespace, source = s.Getenv(NamespaceVariable), NamespaceVariable
	}
	if err := api.CheckName(g.Namespace); g.Namespace != "" && err != nil {
		return fmt.Errorf("%s %.80q %w", source, g.Namespace, err)
	}
	return nil
}

// qualifyArgument adds the namespace to the first argument, if that is a job or a secret.
func (c *Command) qualifyArgument(s *Session, args []string) (err error) {
	if c.SecretArg && len(args) > 0 {
		args[0] = api.ResolveName(s.Flags.Namespace, args[0])
		return s.CheckNamespaceFlag(args[0])
	}
	if c.JobArg && len(args) > 0 {
		s.TypedName = args[0]
		args[0], err = s.Qualify(args[0])
	}
	return err
}

// Qualify returns the canonical form of a job or job/task argument. A prefix overrides CUBE_NAMESPACE, but must not
// conflict with -namespace. An empty name stays empty.
func (s *Session) Qualify(name string) (string, error) {
	if name == "" {
		return "", nil
	}
	job, _ := SplitName(name)
	if err := api.CheckQualifiedName(job); err != nil && strings.Contains(job, ":") {
		return "", fmt.Errorf("name %.80q %w", job, err)
	}
	full := api.ResolveName(s.Flags.Namespace, job)
	return full + name[len(job):], s.CheckNamespaceFlag(full)
}

// CheckNamespaceFlag returns an error if -namespace is set and the named object is in another namespace.
func (s *Session) CheckNamespaceFlag(name string) error {
	if s.Flags.ExplicitNamespace && !s.InNamespace(name) {
		return fmt.Errorf("%q is in namespace %s, but -namespace is set to %s", api.ShortName(name),
			api.NamespaceOf(name), s.Flags.Namespace)
	}
	return nil
}

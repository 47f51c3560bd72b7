package command

import (
	"fmt"
	"strings"

	"cube/api"
)

const namespaceVariable = "CUBE_NAMESPACE"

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
	if c.secretArg && len(args) > 0 {
		args[0] = api.ResolveName(g.namespace, args[0])
		return s.checkNamespaceFlag(args[0])
	}
	if c.jobArg && len(args) > 0 {
		s.typedName = args[0]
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

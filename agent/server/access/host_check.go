package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"cube/agent/server/view"
	"cube/api"
	"cube/fsm"
)

// HostCheck enforces api.CapHost for one request. Callers need this capability to control code that runs with access to
// a node's own files or processes.
type HostCheck struct {
	Permissions *api.Permissions
	snapshot    func() *fsm.Snapshot
	volumes     map[string]map[string]bool // cache for volumesOf
}

// NewHostCheck returns the check for the caller in ctx. It serves one request, and is not safe for concurrent use.
func (s *Service) NewHostCheck(ctx context.Context) *HostCheck {
	return &HostCheck{Permissions: api.PermissionsFrom(ctx), snapshot: s.replica.Snapshot}
}

// Exempt reports whether the caller may use the nodes' own files in the job's namespace.
func (c *HostCheck) Exempt(job string) bool {
	namespace := api.NamespaceOf(job)
	return c.Permissions.Allows(api.CapHost, namespace)
}

// CurrentVersion checks the current version of a job, if the job exists.
func (c *HostCheck) CurrentVersion(name string) error {
	if c.Exempt(name) {
		return nil
	}
	if j := c.snapshot().Job(name); j != nil {
		return c.Tasks(name, j.Tasks...)
	}
	return nil
}

// NewVersion checks a version that is about to be submitted. Volumes that Cube does not create must already
// exist, since there is no other way to tell whether they are host volumes.
func (c *HostCheck) NewVersion(j *api.Job) error {
	if c.Exempt(j.Name) {
		return nil
	}
	namespace := api.NamespaceOf(j.Name)
	for _, t := range j.Tasks {
		for _, v := range t.Volumes {
			if _, exists := c.volumesOf(namespace)[v.Source]; !exists && !api.HasOwnerInName(v.Source) {
				return api.Errorf(api.CodeForbidden, "job %[1]q uses volume %[2]s, which was not created for "+
					"namespace %[3]s. Run 'cube volume create -namespace %[3]s %[2]s' first",
					j.Name, v.Source, namespace)
			}
		}
	}
	return cmp.Or(c.Tasks(j.Name, j.Tasks...), c.routes(j), c.staticPorts(j))
}

// staticPorts keeps a task from posing as one of the node's own services, such as SSH.
func (c *HostCheck) staticPorts(j *api.Job) error {
	for _, t := range j.Tasks {
		for _, p := range t.Ports {
			if p.Privileged() {
				what := fmt.Sprintf("the privileged port %d", p.Static)
				return p.Claim(j.Name, t.Name).Errorf("%w", c.refusal(j.Name, what))
			}
		}
	}
	return nil
}

// routes checks that the caller has the host capability if the job uses exposed ports or wildcard hosts. Exposed ports
// are opened on the edge nodes themselves, and wildcard hosts make a whole domain unavailable to other namespaces.
func (c *HostCheck) routes(j *api.Job) error {
	for _, claim := range j.RouteClaims() {
		switch {
		case claim.Host == "":
			return claim.Errorf("%w", c.refusal(j.Name, "expose"))
		case api.IsWildcardHost(claim.Host):
			return claim.Errorf("%w", c.refusal(j.Name, "a wildcard host"))
		}
	}
	return nil
}

// SecretUsers checks the jobs that use a secret. The secret's value can control their behavior, for example as part of
// a script. Old versions are also checked, because they fall back to the secret's current value if their pinned value
// has been deleted.
func (c *HostCheck) SecretUsers(secret string) error {
	if c.Exempt(secret) {
		return nil
	}
	snapshot := c.snapshot()
	for j := range snapshot.Jobs() {
		if api.NamespaceOf(j.Name) != api.NamespaceOf(secret) {
			continue
		}
		_, rollsOut := j.SecretVersions()[secret]
		versions := snapshot.Versions(j.Name)
		// If the deployment fails, the job may be reverted to the latest stable version.
		stable := slices.IndexFunc(versions, func(v *api.Job) bool { return v.Stable })
		for i, v := range versions {
			if _, uses := v.SecretVersions()[secret]; uses || rollsOut && i == stable {
				if err := c.Tasks(j.Name, v.Tasks...); err != nil {
					return fmt.Errorf("version %d of %w", v.Version, err)
				}
			}
		}
	}
	return nil
}

// Instance checks the version that an instance is running.
func (c *HostCheck) Instance(row api.AllocationRow) error {
	if c.Exempt(row.Job) {
		return nil
	}
	j := c.snapshot().JobVersion(row.Job, row.Version)
	if j == nil || j.Task(row.Task) == nil {
		return view.JobNotFound(row.Job)
	}
	t, n := j.Task(row.Task), c.snapshot().Node(row.Node)
	if api.TraitsOf(t.Driver).HostFiles {
		return c.refusal(j.Name, "the "+t.Driver+" driver")
	}
	for _, v := range t.Volumes {
		// A directory stays mounted after it has been removed from the node's configuration.
		if n == nil || n.Volume(v.Source) == nil || n.Volume(v.Source).Made == nil {
			return c.refusal(j.Name, "the host volume "+v.Source)
		}
	}
	return nil
}

// ForbiddenVersions returns the versions of a job that the caller is not authorized to submit.
func (c *HostCheck) ForbiddenVersions(name string) (versions []uint64) {
	for _, j := range c.snapshot().Versions(name) {
		if c.NewVersion(j) != nil {
			versions = append(versions, j.Version)
		}
	}
	return versions
}

// Tasks returns CodeForbidden if one of the tasks reaches a node's own files. The caller must not be Exempt.
func (c *HostCheck) Tasks(job string, tasks ...*api.Task) error {
	namespace := api.NamespaceOf(job)
	for _, t := range tasks {
		if api.TraitsOf(t.Driver).HostFiles {
			return c.refusal(job, "the "+t.Driver+" driver")
		}
		for _, v := range t.Volumes {
			if c.volumesOf(namespace)[v.Source] {
				return c.refusal(job, "the host volume "+v.Source)
			}
		}
	}
	return nil
}

func (c *HostCheck) refusal(job, what string) error {
	return fmt.Errorf("job %q uses %s: %w", job, what, c.Permissions.RequireFor(api.CapHost, job))
}

// volumesOf returns the volumes that a namespace can use, keyed by name. A map value is true if any node defines a
// volume with that name in its configuration.
func (c *HostCheck) volumesOf(namespace string) map[string]bool {
	if names, ok := c.volumes[namespace]; ok {
		return names
	}
	names := map[string]bool{}
	for n := range c.snapshot().Nodes() {
		for i := range n.Volumes {
			if v := &n.Volumes[i]; v.Namespaces.Allows(namespace) {
				names[v.Name] = names[v.Name] || v.Made == nil
			}
		}
	}
	if c.volumes == nil {
		c.volumes = map[string]map[string]bool{}
	}
	c.volumes[namespace] = names
	return names
}

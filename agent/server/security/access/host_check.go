package access

import (
	"context"
	"fmt"
	"slices"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

// HostCheck enforces api.CapHost for what belongs to a single job: host volumes, ports and routes. It also applies
// checkTokens, which every caller with CapHost would pass. Host access belongs to the namespace, so only NewVersion
// looks at it. From then on, api.Permissions locks the caller out.
type HostCheck struct {
	Permissions *api.Permissions
	snapshot    func() *fsm.Snapshot
	volumes     map[string]map[string]volumeKinds // cache for volumesOf
}

// volumeKinds says what the nodes have under one volume name. Different nodes can have different kinds.
type volumeKinds struct{ created, host bool }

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
	j := c.snapshot().Job(name)
	if j == nil {
		return nil
	}
	if launched := c.snapshot().LaunchedVersion(name); launched != nil && j.AwaitsAnyRelease() {
		if err := c.Tasks(j, j.Tasks...); err != nil {
			return err
		}
		return c.Tasks(launched, launched.Tasks...)
	}
	return c.Tasks(j, j.Tasks...)
}

// ReplacedVersion is like CurrentVersion for a caller who only replaces that version. If the job uses a created volume,
// a host volume of the same name only counts on the job's own nodes. Otherwise, any node could block its deployments.
func (c *HostCheck) ReplacedVersion(name string) error {
	j := c.snapshot().Job(name)
	if j == nil || c.Exempt(name) {
		return nil
	}
	if err := CheckJobTokens(c.Permissions, c.snapshot(), name); err != nil {
		return err
	}
	return c.filesFor(j)
}

// nodeDirectory names a host volume or shared directory that j mounts, or returns "". See ReplacedVersion.
func (c *HostCheck) nodeDirectory(j *api.Job) string {
	return mountedDirectory(j, j.Tasks, func(volume string) bool {
		if !c.volumesOf(j.Namespace())[volume].host {
			return false
		}
		return !c.isCreated(j, volume) || c.placedOnHostVolume(j, volume)
	})
}

// placedOnHostVolume reports whether the job has an instance or data on a node where the volume is a host volume.
func (c *HostCheck) placedOnHostVolume(j *api.Job, volume string) bool {
	snapshot := c.snapshot()
	onHost := func(node string) bool {
		n := snapshot.Node(node)
		return n != nil && n.Volume(volume) != nil && n.Volume(volume).IsConfigured()
	}
	for row := range snapshot.JobRows(j.Name) {
		if onHost(row.Node) {
			return true
		}
	}
	for b := range snapshot.VolumeBindings(j.VolumeOwner(), volume) {
		if onHost(b.NodeID) {
			return true
		}
	}
	return false
}

// isCreated reports whether Cube has created a volume of this name for the job's namespace, or would do so.
func (c *HostCheck) isCreated(j *api.Job, volume string) bool {
	kinds := c.volumesOf(j.Namespace())[volume]
	named := func(r api.VolumeRequest) bool {
		if r.Source != volume {
			return false
		}
		borrowsCreated := r.Kind == api.VolumeBorrowed && !kinds.host
		return r.Own() || borrowsCreated
	}
	return kinds.created || slices.ContainsFunc(j.Tasks, func(t *api.Task) bool {
		return slices.ContainsFunc(t.Volumes, named)
	})
}

// NewVersion checks a version that is about to be submitted. Volumes that Cube does not create must already
// exist, since there is no other way to tell whether they are host volumes.
func (c *HostCheck) NewVersion(j *api.Job) error {
	if c.Exempt(j.Name) {
		return nil
	}
	namespace := api.NamespaceOf(j.Name)
	for _, t := range j.Tasks {
		if use := t.HostUse(); use != "" {
			return c.refusal(j.Name, use)
		}
		for _, v := range t.Volumes {
			if c.isCreated(j, v.Source) {
				continue
			}
			if c.volumesOf(namespace)[v.Source].host {
				return c.refusal(j.Name, "the host volume "+v.Source)
			}
			return api.Errorf(api.CodeForbidden, "job %q uses volume %s, which was not created for namespace %s",
				j.Name, v.Source, namespace).
				WithHint("Run 'cube volume create -namespace %s %s' first", namespace, v.Source)
		}
	}
	if err := c.Tasks(j, j.Tasks...); err != nil {
		return err
	}
	if err := c.writtenVolumes(j); err != nil {
		return err
	}
	if err := c.routes(j); err != nil {
		return err
	}
	return c.staticPorts(j)
}

// staticPorts keeps a task from posing as one of the node's own services, such as SSH, and a tenant from opening
// a port to the outside.
func (c *HostCheck) staticPorts(j *api.Job) error {
	for _, t := range j.Tasks {
		for _, p := range t.Ports {
			if p.Published() && api.NamespaceOf(j.Name) != api.DefaultNamespace {
				what := "a public port"
				if p.Address != "" {
					what = "a port on " + p.Address
				}
				return p.Claim(j.Name, t.Name).Errorf("%w", c.refusal(j.Name, what))
			}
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
			_, uses := v.SecretVersions()[secret]
			mayRevertTo := rollsOut && i == stable
			if !uses && !mayRevertTo {
				continue
			}
			if err := c.Tasks(v, v.Tasks...); err != nil {
				return fmt.Errorf("version %d of %w", v.Version, err)
			}
		}
	}
	return nil
}

// Instance checks the version that an instance is running.
func (c *HostCheck) Instance(row model.AllocationRow) error {
	if c.Exempt(row.Job) {
		return nil
	}
	j := c.snapshot().JobVersion(row.Job, row.Version)
	if j == nil || j.Task(row.Task) == nil {
		return view.JobNotFound(c.snapshot(), row.Job)
	}
	t, n := j.Task(row.Task).ForSlot(row.Slot), c.snapshot().Node(row.Node)
	for _, v := range t.Volumes {
		// A directory stays mounted after it has been removed from the node's configuration.
		if n == nil || n.Volume(v.Source) == nil || n.Volume(v.Source).IsConfigured() {
			return c.refusal(j.Name, "the host volume "+v.Source)
		}
	}
	if len(t.SharedMounts) > 0 {
		return c.refusal(j.Name, "the shared directory "+t.SharedMounts[0].Source)
	}
	return checkTokens(c.Permissions, j, t)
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

// Tasks returns CodeForbidden if one of the given tasks of j mounts a directory of its node, or fails
// checkTokens. The caller must not be Exempt.
func (c *HostCheck) Tasks(j *api.Job, tasks ...*api.Task) error {
	onHost := func(volume string) bool { return c.volumesOf(j.Namespace())[volume].host }
	if directory := mountedDirectory(j, tasks, onHost); directory != "" {
		return c.refusal(j.Name, directory)
	}
	return checkTokens(c.Permissions, j, tasks...)
}

func mountedDirectory(j *api.Job, tasks []*api.Task, onHost func(volume string) bool) string {
	for _, t := range tasks {
		if len(t.SharedMounts) > 0 {
			return "the shared directory " + t.SharedMounts[0].Source
		}
		for _, v := range t.Volumes {
			// The scheduler and the nodes enforce NoHost, so it doesn't matter what a node claims to have.
			if !j.NoHost && onHost(v.Source) {
				return "the host volume " + v.Source
			}
		}
	}
	return ""
}

func (c *HostCheck) refusal(job, what string) error {
	return fmt.Errorf("job %q uses %s: %w", job, what, c.Permissions.RequireFor(api.CapHost, job))
}

// volumesOf returns the volumes that a namespace can use, keyed by name.
func (c *HostCheck) volumesOf(namespace string) map[string]volumeKinds {
	if names, ok := c.volumes[namespace]; ok {
		return names
	}
	names := map[string]volumeKinds{}
	for n := range c.snapshot().Nodes() {
		for i := range n.Volumes {
			if v := &n.Volumes[i]; v.Namespaces.Allows(namespace) {
				k := names[v.Name]
				names[v.Name] = volumeKinds{created: k.created || !v.IsConfigured(), host: k.host || v.IsConfigured()}
			}
		}
	}
	if c.volumes == nil {
		c.volumes = map[string]map[string]volumeKinds{}
	}
	c.volumes[namespace] = names
	return names
}

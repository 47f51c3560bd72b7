package access

import (
	"fmt"
	"slices"

	"cube/api"
	"cube/fsm"
)

// A job may run the files in its volumes. If it also mounts a directory of its node, anyone who can change those files
// reaches that directory. Only a job's own volumes count, and not those that it borrows. Otherwise, a job that copies a
// volume to a file server would block the deployments of the volume's owner.

// CheckFilesFor returns CodeForbidden unless the caller may choose the files in a job's own volumes.
func CheckFilesFor(p *api.Permissions, snapshot *fsm.Snapshot, job string) error {
	return hostCheckAt(p, snapshot).filesFor(snapshot.Job(job))
}

// CheckFilesIn is CheckFilesFor for the jobs of a namespace that have the volume or wait for it.
func CheckFilesIn(p *api.Permissions, snapshot *fsm.Snapshot, namespace, volume string) error {
	return hostCheckAt(p, snapshot).filesIn(namespace, volume)
}

func hostCheckAt(p *api.Permissions, snapshot *fsm.Snapshot) *HostCheck {
	return &HostCheck{Permissions: p, snapshot: func() *fsm.Snapshot { return snapshot }}
}

func (c *HostCheck) filesFor(j *api.Job) error {
	if j == nil || c.Exempt(j.Name) {
		return nil
	}
	if directory := c.nodeDirectory(j); directory != "" {
		return c.refusal(j.Name, directory)
	}
	return nil
}

func (c *HostCheck) filesIn(namespace, volume string) error {
	for j := range c.snapshot().Jobs() {
		if j.Namespace() != namespace || j.Parent != "" {
			continue
		}
		if !c.owns(j, volume) {
			continue
		}
		if err := c.filesFor(j); err != nil {
			return fmt.Errorf("cannot change the files in volume %s, because its %w", volume, err)
		}
	}
	return nil
}

// writtenVolumes checks the volumes of others that a new version writes to.
func (c *HostCheck) writtenVolumes(j *api.Job) error {
	for _, r := range j.WrittenVolumes() {
		if r.Own() { // The scheduler refuses it if it has another owner by now.
			continue
		}
		if err := c.filesIn(j.Namespace(), r.Source); err != nil {
			return err
		}
	}
	return nil
}

// owns reports whether the volume is the job's, or would be once an instance needs it.
func (c *HostCheck) owns(j *api.Job, volume string) bool {
	asked, _ := api.AskedVolume("", volume) // An invalid name matches no request.
	own := func(r api.VolumeRequest) bool { return r.Source == volume && r.Kind != api.VolumeBorrowed }
	if c.snapshot().OwnVolume(volume).Owner == j.Name {
		return true
	}
	declares := func(t *api.Task) bool { return slices.ContainsFunc(t.Volumes, own) }
	return slices.ContainsFunc(j.ForSlot(asked.Label.Slot).Tasks, declares)
}

// EarlierWriters refuses a version that reaches its node while a job from a submitter without api.CapHost can write to
// its volumes. The submitted jobs don't count, because the caller vouches for them.
func (c *HostCheck) EarlierWriters(j *api.Job, submitted []*api.Job) error {
	reachesHost := j.ReachesHost()
	if !reachesHost && c.nodeDirectory(j) == "" {
		return nil
	}
	snapshot := c.snapshot()
	for other := range snapshot.Jobs() {
		replaces := func(next *api.Job) bool { return next.Name == other.VolumeOwner() }
		if other.Namespace() != j.Namespace() || slices.ContainsFunc(submitted, replaces) {
			continue
		}
		for _, volume := range writtenWithoutHost(snapshot, other) {
			usedWithHost := reachesHost && j.Uses(volume)
			if c.owns(j, volume) || usedWithHost {
				return api.Errorf(api.CodeConflict, "job %q reaches its node, but job %q, whose submitter lacked the %s capability, can write to its volume %s: check the files there, and purge that job, or stop it and run its file yourself", j.Name, other.Name, api.CapHost, volume)
			}
		}
	}
	return nil
}

// writtenWithoutHost returns the volumes written by the job's versions with NoHost that run, or could start without
// another admission.
func writtenWithoutHost(snapshot *fsm.Snapshot, j *api.Job) (volumes []string) {
	live := map[uint64]bool{}
	for row := range snapshot.JobRows(j.Name) {
		live[row.Version] = live[row.Version] || row.Live()
	}
	versions := snapshot.Versions(j.Name)
	stable := slices.IndexFunc(versions, func(v *api.Job) bool { return v.Stable })
	for i, v := range versions {
		if !v.NoHost {
			continue
		}
		currentOrStable := i == 0 || i == stable
		mayStart := j.NoHost && j.Parent == "" && currentOrStable
		if mayStart || live[v.Version] {
			for _, r := range v.WrittenVolumes() {
				volumes = append(volumes, r.Source)
			}
		}
	}
	return volumes
}

package volumes

import (
	"slices"

	"cube/api"
	"cube/fsm"
)

// separateShared moves the blocks whose source is a shared directory to api.Task.SharedMounts. Nothing that deals with
// volumes sees them after that.
func separateShared(state *fsm.Snapshot, jobs []*api.Job) error {
	for _, j := range jobs {
		for i, t := range j.Tasks {
			clone := *t
			clone.Volumes = nil
			clone.SharedMounts = nil
			for _, r := range t.Mounts() {
				shared, err := (namer{state, j, nil}).meansShared(r.Source)
				switch {
				case err != nil:
					return err
				case shared:
					clone.SharedMounts = append(clone.SharedMounts, r)
				default:
					clone.Volumes = append(clone.Volumes, r)
				}
			}
			if len(clone.SharedMounts) > 0 {
				j.Tasks[i] = &clone
			}
		}
	}
	for _, j := range jobs {
		if err := (namer{state, j, jobs}).checkLockConflicts(); err != nil {
			return err
		}
	}
	return nil
}

// meansShared reports whether a source names a shared directory rather than a volume. A source that the job already
// uses keeps its meaning. The directories of nodes that are down count, and so do unmounted ones. Otherwise, the job
// would get an empty volume.
func (v namer) meansShared(source string) (bool, error) {
	if mountsShared(v.job, source) || mountsShared(v.state.Job(v.job.Name), source) {
		return true, nil
	}
	configured := slices.ContainsFunc(v.state.WriteLocks(), func(l api.WriteLock) bool { return l.Directory == source })
	offeredBy := ""
	for n := range v.state.Nodes() {
		d := n.SharedDirectory(source)
		configured = configured || d != nil
		if d != nil && d.Namespaces.Allows(v.job.Namespace()) {
			offeredBy = n.Name
		}
	}
	if !configured {
		return false, nil
	}
	used := v.inUse(source).name
	switch {
	case used != "" && used != source, v.exists(v.job.OwnVolume(source)):
		return false, nil
	case !v.exists(source) && !v.onHost(source):
		return true, nil
	case used != "" || offeredBy == "":
		return false, nil
	}
	return false, api.Errorf(api.CodeConflict, "job %q: %s is a shared directory on node %s, but a volume on another node. Set shared = true on all of them, or rename one: see 'cube volume list'", v.job.Name, source, offeredBy)
}

func mountsShared(j *api.Job, source string) bool {
	return j != nil && slices.ContainsFunc(j.Tasks, func(t *api.Task) bool {
		return slices.ContainsFunc(t.SharedMounts, func(r api.VolumeRequest) bool { return r.Source == source })
	})
}

// checkLockConflicts refuses a service that would wait forever for the api.WriteLock of another.
func (v namer) checkLockConflicts() error {
	for _, t := range v.job.Tasks {
		for _, directory := range permanentlyLocked(v.job, t) {
			for _, j := range append(v.neighbors(), v.job) {
				for _, o := range j.Tasks {
					if o != t && slices.Contains(permanentlyLocked(j, o), directory) {
						return api.Errorf(api.CodeConflict, `%s and %s would both write to shared directory %s, which corrupts a database. Stop one, or set read_only = true. If the programs are made for that, set access = "multi-writer"`,
							api.InstanceName(v.job.Name, t.Name, 0), api.InstanceName(j.Name, o.Name, 0), directory)
					}
				}
			}
		}
	}
	return nil
}

func permanentlyLocked(j *api.Job, t *api.Task) []string {
	if j.Stopped || j.MayComplete(t) {
		return nil
	}
	return t.LockedDirectories()
}

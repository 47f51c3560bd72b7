package fsm

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/api"
)

// version holds a job version along with per-task metadata.
type version struct {
	job      *api.Job
	bytes    int64    // see rowBytes
	handles  []uint32 // task name handles, in the same order as job.Tasks
	lineages []uint64 // for each task, the version in which it last changed; see newVersion

	reachesHost bool // see api.Job.ReachesHost
}

// version returns the version with the given number, or nil if it is no longer retained.
func (j *job) version(number uint64) *version {
	if j != nil {
		for i := range j.versions {
			if j.versions[i].job.Version == number {
				return &j.versions[i]
			}
		}
	}
	return nil
}

// taskHandle returns the handle of a task that one of the retained versions has.
func (j *job) taskHandle(name string) (handle uint32, ok bool) {
	for _, v := range j.versions {
		if i := slices.IndexFunc(v.job.Tasks, func(t *api.Task) bool { return t.Name == name }); i >= 0 {
			return v.handles[i], true
		}
	}
	return 0, false
}

// count returns the number of slots that a task has in this version.
func (v *version) count(task uint32) uint32 {
	if i := v.task(task); i >= 0 {
		return uint32(v.job.Slots(v.job.Tasks[i]))
	}
	return 0
}

// task returns the index of the given task in job.Tasks, or -1 if there is no such task.
func (v *version) task(handle uint32) int {
	for i, h := range v.handles {
		if h == handle {
			return i
		}
	}
	return -1
}

// newVersion prepares a new job version. Unchanged tasks keep their lineage, so batch instances that have already
// completed do not run again. If the job was stopped, every task starts a new lineage, since a user who resubmits a
// stopped batch job expects it to run from scratch.
func (s *state) newVersion(j *api.Job, before *job) version {
	v := version{job: j, handles: make([]uint32, len(j.Tasks)), lineages: make([]uint64, len(j.Tasks))}
	v.bytes = rowBytes(j)
	v.reachesHost = j.ReachesHost()
	old := before.current()
	for i, t := range j.Tasks {
		v.handles[i], v.lineages[i] = s.intern(t.Name), j.Version
		if old == nil || old.Stopped {
			continue
		}
		k := before.versions[0].task(v.handles[i])
		if k < 0 {
			continue
		}
		if was := old.Tasks[k]; api.SameLineage(was, t) && old.MayComplete(was) == j.MayComplete(t) {
			v.lineages[i] = before.versions[0].lineages[k]
		}
	}
	return v
}

// replaceVersion replaces the version at pos and returns the new row.
func (s *state) replaceVersion(row *job, pos int, v *api.Job) *job {
	next := *row
	next.versions = slices.Clone(row.versions)
	next.versions[pos].job = v
	next.versions[pos].bytes = rowBytes(v)
	s.putJob(&next)
	return &next
}

// find returns the index of the given version, which can be specified as a version number, a tag, api.VersionCurrent or
// api.VersionPrevious.
func (j *job) find(text string) (int, error) {
	if text == api.VersionPrevious {
		return j.previous()
	}
	number, err := strconv.ParseUint(text, 10, 64)
	for i, v := range j.versions {
		hasNumber := err == nil && v.job.Version == number
		if text == api.VersionCurrent || hasNumber || slices.Contains(v.job.Tags, text) {
			return i, nil
		}
	}
	what := "version"
	if err != nil {
		what = "tag"
	}
	return 0, api.Errorf(api.CodeNotFound, "job %.80q has no %s %.80s. Available: %s", j.name, what, text,
		j.versionNames())
}

// previous returns the index of the version before the current one. Versions created by a restart have identical
// content and are skipped.
func (j *job) previous() (int, error) {
	current := j.current()
	before := 1
	if current.IsRestart() {
		for before < len(j.versions) && j.versions[before].job.Version >= current.Restarted.Of {
			before++
		}
	}
	if before < len(j.versions) {
		return before, nil
	}
	return 0, api.Errorf(api.CodeNotFound, "job %.80q has no version earlier than %d", j.name,
		j.versions[before-1].job.Version)
}

// versionNames lists the retained versions with their tags, for error messages.
func (j *job) versionNames() string {
	var names []string
	for _, v := range j.versions {
		name := strconv.FormatUint(v.job.Version, 10)
		if len(v.job.Tags) > 0 {
			name += " (" + strings.Join(v.job.Tags, ", ") + ")"
		}
		names = append(names, name)
	}
	if len(names) == 1 {
		return "version " + names[0]
	}
	return "versions " + strings.Join(names, ", ")
}

// NextVersion returns the job's next version number.
func (s *Snapshot) NextVersion(name string) uint64 {
	if j := s.jobs.get(name); j != nil {
		return j.next
	}
	return s.firstVersion(name)
}

// FindVersion looks up a version by number, tag or keyword. See RevertJob.To for the format.
func (s *Snapshot) FindVersion(name, text string) (*api.Job, error) {
	j := s.jobs.get(name)
	if j.current() == nil {
		return nil, noJob(name)
	}
	pos, err := j.find(text)
	if err != nil {
		return nil, err
	}
	return j.versions[pos].job, nil
}

// JobVersion returns the given version of the named job, or nil if that version is no longer retained.
func (s *Snapshot) JobVersion(name string, number uint64) *api.Job {
	if v := s.jobs.get(name).version(number); v != nil {
		return v.job
	}
	return nil
}

// StableVersion returns the version that serves: the latest one whose deployment has succeeded. It is nil if there is
// none. It may be the current one.
func (t *tables) StableVersion(name string) *api.Job { return t.jobs.get(name).stable() }

func (j *job) stable() *api.Job {
	if j != nil {
		for _, v := range j.versions {
			if v.job.Stable {
				return v.job
			}
		}
	}
	return nil
}

// Versions returns the job's retained versions, newest first.
func (t *tables) Versions(name string) []*api.Job {
	var out []*api.Job
	if j := t.jobs.get(name); j != nil {
		for i := range j.versions {
			out = append(out, j.versions[i].job)
		}
	}
	return out
}

func (s *state) restoreVersion(r *reader, name string) version {
	v := version{job: &api.Job{}}
	r.json(v.job)
	wellFormed := checkRegistered(v.job) == nil && v.job.Name == name
	if r.Err == nil && !wellFormed {
		r.Fail("job %q has an invalid version", name)
	}
	if r.Err != nil {
		return v
	}
	v.bytes = rowBytes(v.job)
	v.reachesHost = v.job.ReachesHost()
	for _, t := range v.job.Tasks {
		h, ok := s.handles[t.Name]
		if !ok {
			r.Fail("task %q is missing from the snapshot's name table", t.Name)
		}
		v.handles = append(v.handles, h)
		v.lineages = append(v.lineages, r.Uvarint())
	}
	return v
}

// keptVersions is the number of recent versions that are kept even if nothing uses them.
const keptVersions = 10

// dropVersions removes old versions from j, which must not have been stored yet. It keeps the most recent versions, the
// last stable version, and any version that is tagged or has live allocations.
func (s *state) dropVersions(j *job) {
	if len(j.versions) <= keptVersions {
		return
	}
	used := map[uint64]bool{}
	if v := j.launchedVersion(); v != nil {
		used[v.Version] = true
	}
	s.eachOfJob(j.handle, func(a allocation) bool {
		if a.live() || s.mayStillReachHost(j, &a) {
			used[uint64(a.version)] = true
		}
		return true
	})
	kept := make([]version, 0, len(j.versions))
	stable, submitted := false, 0
	for i, v := range j.versions {
		lastStable := v.job.Stable && !stable
		stable = stable || v.job.Stable
		fresh := i < keptVersions
		if !v.job.IsRestart() {
			// Don't count versions created by restarts, or they would push other versions out of the history.
			fresh = submitted < keptVersions
			submitted++
		}
		if fresh || lastStable || len(v.job.Tags) > 0 || used[v.job.Version] {
			kept = append(kept, v)
		}
	}
	j.versions = kept
	s.dropCompleted(j)
}

// JobAt returns the version that a job had at a moment, or else the oldest one that is kept. The job must exist.
func (s *Snapshot) JobAt(name string, at time.Time) (j *api.Job) {
	for _, v := range s.jobs.get(name).versions {
		j = v.job
		if !j.SubmittedAt.After(at) {
			break
		}
	}
	return j
}

package fsm

import (
	"iter"

	"cube/api"
	"cube/fsm/launch"
	"cube/fsm/rowtree"
	"cube/internal/protocol/wire"
)

// job is a row in the job table and holds the job's retained versions. Stored rows are immutable: to change a row,
// store a new copy.
type job struct {
	name     string
	handle   uint32
	next     uint64    // next version number; preserved across purges
	versions []version // newest first; empty if the job was purged

	maintenance []maintenance
	failures    []api.RouteFailure
}

func (j *job) key() string { return j.name }

type jobTables struct {
	rows      keyedTree[string, *job] // by name
	counters  counterTree[uint32, counters]
	completed rowtree.Dense[completedSlots]
	launches  launch.Table
}

func newJobTables() jobTables {
	return jobTables{
		launches: launch.New(),
		rows:     newKeyedTree[string, *job](),
		counters: newCounterTree[uint32, counters](),
		completed: rowtree.NewDense(func(a, b completedSlots) bool {
			switch {
			case a.job != b.job:
				return a.job < b.job
			case a.task != b.task:
				return a.task < b.task
			case a.lineage != b.lineage:
				return a.lineage < b.lineage
			}
			return a.word < b.word
		}),
	}
}

func (t *jobTables) copy() jobTables {
	return jobTables{rows: t.rows.Copy(), counters: t.counters.Copy(), completed: t.completed.Copy(),
		launches: t.launches.Copy()}
}

// get returns the row for the named job, or nil if the job never existed.
func (t *jobTables) get(name string) *job {
	j, _ := t.rows.Get(name)
	return j
}

// all returns all rows, including those of purged jobs, ordered by name.
func (t *jobTables) all() []*job {
	out := make([]*job, 0, t.rows.Len())
	t.rows.Scan(func(j *job) bool { out = append(out, j); return true })
	return out
}

// current returns the current version, or nil if the job does not exist or was purged.
func (j *job) current() *api.Job {
	if j == nil || len(j.versions) == 0 {
		return nil
	}
	return j.versions[0].job
}

// everyNode reports whether j is a system or sysbatch job. In these jobs, each slot is tied to a node.
func (j *job) everyNode() bool { return j.current() != nil && j.current().Type.EveryNode() }

// count returns how many slots a task has in the current version, even if the job is stopped.
func (j *job) count(task uint32) uint32 {
	if j.current() == nil {
		return 0
	}
	return j.versions[0].count(task)
}

func noJob(name string) error { return api.Errorf(api.CodeNotFound, "job %q not found", name) }

func (t *tables) isJob(name string) bool { return t.currentJob(name) != nil }

func (t *tables) currentJob(name string) *api.Job { return t.jobs.get(name).current() }

func (s *state) putJob(j *job) {
	j.dropIntendedFailures()
	s.stored.add(api.RootNamespaceOf(j.name), j.bytes()-s.jobs.get(j.name).bytes())
	old := s.currentJob(j.name)
	if changesTasks(old, j.current()) {
		s.noteMounts(j.current())
	}
	s.updateAddresses(j.name, old, j.current())
	s.jobs.rows.Set(j)
	s.touch(WatchKey{Table: TableJobs, Key: j.name})
	s.updateSystemJobs(j)
	if s.indexRoutes(j) {
		s.touch(WatchKey{Table: TableRoutes})
	}
	if s.indexHostAccess(j) {
		s.touch(WatchKey{Table: TableGrants})
	}
	if s.jobs.launches.Update(j.name, old, j.current()) {
		s.touch(LaunchesKey())
	}
}

// Job returns the current version of the named job, or nil if the job does not exist.
func (s *Snapshot) Job(name string) *api.Job { return s.currentJob(name) }

// Jobs yields the current version of each job, ordered by name.
func (s *Snapshot) Jobs() iter.Seq[*api.Job] {
	return func(yield func(*api.Job) bool) {
		s.jobs.rows.Scan(func(j *job) bool {
			current := j.current()
			return current == nil || yield(current)
		})
	}
}

func (t *tables) persistJobs(k *snapshotWriter) {
	t.jobs.rows.Scan(func(j *job) bool {
		k.name(j.handle)
		k.Uvarint(j.next)
		k.Uvarint(uint64(len(j.versions)))
		for _, v := range j.versions {
			k.json(v.job)
			for _, lineage := range v.lineages {
				k.Uvarint(lineage)
			}
		}
		sum := t.counters(j.handle)
		for _, index := range []uint64{sum.progress, sum.ended, sum.degraded, sum.allocations, sum.evaluations} {
			k.Uvarint(index)
		}
		return k.row()
	})
}

func (s *state) restoreJob(r *reader) {
	j := &job{handle: s.handle(r), next: r.Uvarint()}
	j.name = s.names[j.handle]
	const versionSize = 2
	j.versions = wire.Slice[version](r.Count(versionSize))
	for i := range j.versions {
		j.versions[i] = s.restoreVersion(r, j.name)
		if r.Err != nil {
			return
		}
	}
	t := counters{job: j.handle, progress: r.Uvarint(), ended: r.Uvarint(), degraded: r.Uvarint(),
		allocations: r.Uvarint(), evaluations: r.Uvarint()}
	if s.jobs.get(j.name) != nil {
		r.Fail("job %q appears twice", j.name)
	}
	if r.Err != nil {
		return
	}
	s.jobs.rows.Set(j)
	s.updateSystemJobs(j)
	s.indexRoutes(j)
	s.indexHostAccess(j)
	s.jobs.launches.Update(j.name, nil, j.current())
	if len(j.versions) > 0 {
		s.jobs.counters.Set(t)
	}
}

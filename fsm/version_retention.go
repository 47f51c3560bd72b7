package fsm

// keptVersions is the number of recent versions that are kept even if nothing uses them.
const keptVersions = 10

// dropVersions removes old versions from j, which must not have been stored yet. It keeps the most recent versions, the
// last stable version, and any version that is tagged or has live allocations.
func (s *state) dropVersions(j *job) {
	if len(j.versions) <= keptVersions {
		return
	}
	used := map[uint64]bool{}
	s.eachOfJob(j.handle, func(a allocation) bool {
		if a.live() {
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

package fsm

import (
	"slices"

	"cube/api"
)

// replaceTaskTokens gives a new token to each instance whose token a holder of one of the grants could have copied.
// The instances keep running.
func (s *state) replaceTaskTokens(grants ...api.Grant) {
	for _, j := range s.jobs.all() {
		exposes := func(g api.Grant) bool { return g.ExposesTokensOf(api.NamespaceOf(j.name)) }
		if !slices.ContainsFunc(grants, exposes) {
			continue
		}
		for _, old := range s.tokenHolders(j) {
			a := old
			a.tokenIndex = s.index
			if a.live() {
				s.change(j, old, a)
			} else {
				s.allocations.rows.Set(a) // Its node learns of it if it is recovered.
			}
		}
	}
}

// replaceTaskTokensFor applies replaceTaskTokens to the subjects' grants, including the expired ones.
func (s *state) replaceTaskTokensFor(subjects []string) {
	for _, subject := range subjects {
		s.replaceTaskTokens(s.grantsOf(subject)...)
		s.touch(WatchKey{Table: TableGrants}) // This ends the streams of a revoked sign-in without delay.
	}
}

// tokenHolders returns the job's allocations whose tokens work, or would work again if their node came back.
func (t *tables) tokenHolders(j *job) (holders []allocation) {
	if !slices.ContainsFunc(j.versions, func(v version) bool { return v.job.GetsTokens() }) {
		return nil
	}
	t.eachOfJob(j.handle, func(a allocation) bool {
		if task := t.taskOf(&a); task == nil || task.API == nil {
			return true
		}
		if a.wanted() || a.phase == api.PhaseLost {
			holders = append(holders, a)
		}
		return true
	})
	return holders
}

// JobsWithNewTokens returns the jobs with an instance whose token was replaced after the given index.
func (s *Snapshot) JobsWithNewTokens(after uint64) (names []string) {
	for _, j := range s.jobs.all() {
		if slices.ContainsFunc(s.tokenHolders(j), func(a allocation) bool { return a.live() && a.tokenIndex > after }) {
			names = append(names, j.name)
		}
	}
	return names
}

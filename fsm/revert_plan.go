package fsm

import (
	"cmp"
	"maps"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// RevertPlan says which jobs a revert takes back, and to what. RevertJob and auto_revert both begin with it.
type RevertPlan struct {
	Jobs    []RevertedJob // the named job comes first
	Staying []StayingJob  // in any namespace
	// Incomplete means that some of the undone versions were dropped, so their runs may have changed further jobs.
	Incomplete bool
}

// RevertedJob is a job that goes back.
type RevertedJob struct {
	Current *api.Job
	// Target is a shallow copy of the earlier version, with its number, and with what is kept of Current.
	Target           *api.Job
	KeptDatabases    []string // tasks
	KeptSecrets      []string // see Job.DataPasswords
	KeptRestrictions bool     // of some routes
}

// StayingJob is a job that an undone run has changed, but that doesn't go back.
type StayingJob struct {
	Name string
	Why  api.Reason
}

// Targets returns the Target of each job.
func (p *RevertPlan) Targets() (targets []*api.Job) {
	for _, j := range p.Jobs {
		targets = append(targets, j.Target)
	}
	return targets
}

// PlanRevert returns what the command would register. It scans all jobs, since reverts are too rare for an index.
func (t *tables) PlanRevert(b *RevertJob) (*RevertPlan, error) {
	row := t.jobs.get(b.Name)
	if row.current() == nil {
		return nil, noJob(b.Name)
	}
	if err := t.checkIndex(b.CheckIndex, row.current()); err != nil {
		return nil, err
	}
	if err := row.current().CheckNotOneOff(); err != nil {
		return nil, err
	}
	pos, err := row.revertTarget(b.To)
	if err != nil {
		return nil, err
	}
	plan := t.undoRuns(row, pos, b.Alone)
	for i := range plan.Jobs {
		j := &plan.Jobs[i]
		j.Target.Stopped = false
		j.Target, j.KeptSecrets = t.WithDataPasswords(j.Target)
		if b.KeepDatabases {
			j.keepDatabases()
		}
		if b.DropRestrictions {
			continue
		}
		lost := t.keepRestrictions(j, plan)
		if lost != "" {
			return nil, api.Errorf(api.CodeConflict, "version %d of job %q cannot keep the restrictions of %s, so the revert would open it to more visitors. To go back anyway, revert with -drop-restrictions",
				j.Target.Version, j.Target.Name, lost)
		}
	}
	return plan, nil
}

// undoRuns plans to revert a job to the version at pos. The plan includes the other jobs that were changed by the same
// runs. If pos is past the oldest version, the run that created the job is undone too.
func (t *tables) undoRuns(row *job, pos int, alone bool) *RevertPlan {
	undone := t.changesSince(row, pos)
	plan := &RevertPlan{Jobs: []RevertedJob{{Current: row.current(), Target: new(*undone.target)}},
		Incomplete: !undone.complete}
	retriesFailure := pos < len(row.versions) && t.neverWorked(undone.target)
	if len(undone.runs) == 0 {
		return plan
	}
	for _, other := range t.jobs.all() {
		if other == row || other.current() == nil || other.current().Parent != "" {
			continue
		}
		target, why := undone.targetOf(other)
		switch {
		case target != nil && alone:
			why = reason.StaysOnRequest.New()
		case target != nil && t.LacksImage(target):
			why = reason.RevertNoImage.New()
		case target != nil && t.neverWorked(target) && !retriesFailure:
			why = reason.StaysUnproven.New(other.name, target.Version)
		}
		if why != "" {
			plan.Staying = append(plan.Staying, StayingJob{Name: other.name, Why: why})
		} else if target != nil {
			plan.Jobs = append(plan.Jobs, RevertedJob{Current: other.current(), Target: target})
		}
	}
	return plan
}

// neverWorked reports whether a version has failed its deployment, or still waits for a release step.
func (t *tables) neverWorked(v *api.Job) bool {
	failed := func(d *model.Deployment) bool {
		unsuccessful := d.Status == api.DeploymentFailed || d.Status == api.DeploymentReverted
		return d.Version == v.Version && unsuccessful
	}
	if v.Stable {
		return false
	}
	return v.AwaitsAnyRelease() || slices.ContainsFunc(t.deployments.OfJob(v.Name), failed)
}

// changeID is equal for the versions that were made together.
type changeID struct {
	index  uint64
	failed string // One entry can roll back the runs of several failed jobs.
}

func changeOf(v *api.Job) changeID {
	_, _, why, automatic := reason.RolledBack.Parse(v.Origin)
	if !automatic {
		return changeID{index: v.SubmitIndex}
	}
	failed, _ := reason.RunFailed.Parse(why)
	return changeID{v.SubmitIndex, cmp.Or(failed, v.Name)}
}

// undoneChanges is what a revert takes back of the job that it names. A restart is no change.
type undoneChanges struct {
	current, target *api.Job
	// all lists the changes, newest first. runs has those that take other jobs along; see isRun.
	all, runs []changeID
	complete  bool // no version between the two has been dropped
}

func (t *tables) changesSince(j *job, pos int) undoneChanges {
	u := undoneChanges{current: j.current(), target: j.versions[min(pos, len(j.versions)-1)].job, complete: true}
	for i, v := range j.versions[:pos] {
		if v.job.IsRestart() {
			continue
		}
		u.complete = u.complete && j.replacedVersion(i) != nil
		u.all = append(u.all, changeOf(v.job))
		if t.isRun(v.job, j.replacedVersion(i)) {
			u.runs = append(u.runs, changeOf(v.job))
		}
	}
	return u
}

// isRun reports whether the jobs that have changed together with version v go back with it. They don't after a new
// password for a database, because those that work need it. before is the version that v has replaced, or nil.
func (t *tables) isRun(v, before *api.Job) bool {
	if !reason.Has(v.Origin, reason.SecretChanged, reason.SecretsChanged) {
		return true
	}
	if t.fsmVersion < 2 || before == nil {
		return false
	}
	had := before.SecretVersions()
	for name, version := range v.SecretVersions() {
		if had[name] != version && t.isDataPassword(name) {
			return false
		}
	}
	return true
}

// replacedVersion returns the version that the one at pos has replaced, or nil if that is not kept.
func (j *job) replacedVersion(pos int) *api.Job {
	if pos+1 < len(j.versions) && j.versions[pos+1].job.SubmittedVersion() == j.versions[pos].job.Replaces {
		return j.versions[pos+1].job
	}
	return nil
}

// firstRunOf returns the position of the oldest version that the runs have given another job, or -1.
func (u undoneChanges) firstRunOf(other *job) int {
	for pos, v := range slices.Backward(other.versions) {
		if !v.job.IsRestart() && slices.Contains(u.runs, changeOf(v.job)) {
			return pos
		}
	}
	return -1
}

// targetOf returns the version to which another job is reverted, or why the job stays as it is. It returns neither if
// there is nothing to revert.
func (u undoneChanges) targetOf(other *job) (*api.Job, api.Reason) {
	current := other.current()
	first := u.firstRunOf(other)
	if first < 0 {
		if u.mayHaveBeenPruned(current) {
			return nil, reason.StaysStopped.New(other.name)
		}
		return nil, ""
	}
	target := other.replacedVersion(first)
	switch {
	case other.versions[first].job.Replaces == 0:
		return nil, reason.StaysCreated.New()
	case target == nil, !u.complete && target.SubmitIndex > u.target.SubmitIndex:
		return nil, reason.StaysUnknown.New()
	}
	target, changed := u.withLaterChanges(target, other, first)
	switch {
	case api.SpecEqual(current, target):
		return nil, ""
	case current.Stopped, changed:
		return nil, reason.StaysChanged.New(other.name, target.Version)
	case current.Namespace() != u.current.Namespace():
		return nil, reason.StaysElsewhere.New(other.name, target.Version)
	case target.Type.Completes() && !target.Launches():
		return nil, reason.StaysBatch.New(other.name, target.Version)
	}
	return target, ""
}

// mayHaveBeenPruned reports whether a job of the same directory was stopped after the first of the runs.
func (u undoneChanges) mayHaveBeenPruned(j *api.Job) bool {
	sameSet := j.Set != "" && j.Set == u.current.Set && j.Namespace() == u.current.Namespace()
	return sameSet && j.Stopped && j.ModifyIndex > u.runs[len(u.runs)-1].index
}

// withLaterChanges returns a copy of another job's target that keeps later changes of counts and secrets. Those are the
// changes since the version at position first, except for the undone ones. changed reports whether anything else was
// changed since then.
func (u undoneChanges) withLaterChanges(target *api.Job, other *job, first int) (_ *api.Job, changed bool) {
	secrets := target.SecretVersions()
	scaled := false
	for i, v := range slices.Backward(other.versions[:first+1]) {
		scaled = scaled || scaledByHand(v.job)
		if v.job.IsRestart() || slices.Contains(u.all, changeOf(v.job)) {
			continue
		}
		before := other.versions[i+1].job
		changed = changed || !api.SameExceptSecrets(before, v.job)
		had, has := before.SecretVersions(), v.job.SecretVersions()
		for _, name := range slices.Sorted(maps.Keys(secrets)) {
			if has[name] != had[name] {
				secrets[name] = has[name]
			}
		}
	}
	next := new(*target.WithSecretVersions(secrets))
	if scaled {
		next = withCountsOf(next, other.current())
	}
	return next, changed
}

// withCountsOf returns a copy of target with the current counts. Those of the autoscaler are kept anyway.
func withCountsOf(target, current *api.Job) *api.Job {
	next := new(*target)
	next.Tasks = slices.Clone(next.Tasks)
	for i, t := range next.Tasks {
		if now := current.Task(t.Name); now != nil && t.Scale == nil {
			next.Tasks[i] = new(*t)
			next.Tasks[i].Count = now.Count
		}
	}
	return next
}

func scaledByHand(v *api.Job) bool {
	if v.Scaled == nil {
		return false
	}
	_, _, _, measured, _ := reason.Scaled.Parse(v.Scaled.What)
	return measured == ""
}

// keepDatabases gives the target the current version of each task that it would downgrade. If such a task doesn't fit
// into the earlier version, the downgrade remains, and the guard finds it.
func (j *RevertedJob) keepDatabases() {
	for _, d := range j.Current.Downgrades(j.Target) {
		name := d.Earlier.Name
		if !mayMix(j.Current, j.Target) {
			continue
		}
		if j.Current.Task(name) == nil || j.Current.AwaitedRelease(name) != "" {
			continue
		}
		if d.Sidecar != "" {
			j.keepSidecar(d)
			continue
		}
		kept := *d.Current
		// The current dependencies may name tasks that the earlier version lacks.
		kept.DependsOn = d.Earlier.DependsOn
		j.Target.Tasks = slices.Clone(j.Target.Tasks)
		j.Target.Tasks[slices.Index(j.Target.Tasks, d.Earlier)] = &kept
		j.Target.Source = sourceWithTask(j.Target.Source, j.Current.Source, name)
		j.Target.Databases = union(j.Target.Databases, []string{name})
		j.Target.DataPasswords = union(j.Target.DataPasswords, j.Current.DataPasswords)
		j.Target.NoHost = j.Target.NoHost || j.Current.NoHost
		j.KeptDatabases = append(j.KeptDatabases, name)
	}
}

// keepSidecar leaves a sidecar its current image, so that the app beside it can go back.
func (j *RevertedJob) keepSidecar(d api.Downgrade) {
	i := slices.Index(j.Target.Tasks, j.Target.Task(d.Earlier.Name))
	task, now := new(*j.Target.Tasks[i]), d.Current.Part(d.Sidecar)
	task.Parts = slices.Clone(task.Parts)
	earlier := task.Part(d.Sidecar)
	if now == nil || earlier == nil || task.Image == now.ImageIn(d.Current) {
		return
	}
	earlier.Image, earlier.ImageVolumes = now.ImageIn(d.Current), now.ImageVolumes
	j.Target.Tasks = slices.Clone(j.Target.Tasks)
	j.Target.Tasks[i] = task
	j.Target.Source = sourceWithTask(j.Target.Source, j.Current.Source, "")
	j.Target.NoHost = j.Target.NoHost || j.Current.NoHost
	j.KeptDatabases = append(j.KeptDatabases, api.ContainerName(task.Name, d.Sidecar))
}

// mayMix reports whether tasks from two versions would run the same way if they were put into one version. The mixed
// version gets the lesser rights of the two. Without api.CapHost, an image name that meant the node's own image would
// then mean a registry's.
func mayMix(a, b *api.Job) bool {
	if a.Type != b.Type || a.Together != b.Together {
		return false
	}
	mayBeOfNode := func(t *api.Task) bool { return len(t.NodeImages()) > 0 }
	return a.NoHost == b.NoHost || !slices.ContainsFunc(slices.Concat(a.Tasks, b.Tasks), mayBeOfNode)
}

func union(a, b []string) []string {
	all := slices.Concat(a, b)
	return slices.Compact(slices.Sorted(slices.Values(all)))
}

// sourceWithTask returns the source of a version that has one task from another version. The result has no text,
// because no file describes such a version. Running the earlier file would downgrade the task.
func sourceWithTask(own, other *api.Source, task string) *api.Source {
	if own == nil || other == nil {
		return nil
	}
	mixed := &api.Source{FileName: own.FileName, Commit: own.Commit}
	take := func(from *api.Source, wanted func(string) bool) {
		for _, b := range from.Builds {
			if wanted(b.Task) {
				mixed.Builds = append(mixed.Builds, b)
			}
		}
		for _, f := range from.EnvFiles {
			if wanted(f.Task) {
				mixed.EnvFiles = append(mixed.EnvFiles, f)
			}
		}
	}
	take(own, func(name string) bool { return name != task })
	take(other, func(name string) bool { return name == task })
	return mixed
}

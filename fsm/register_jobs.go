package fsm

import (
	"cmp"
	"strings"
	"time"

	"cube/api"
	"cube/fsm/launch"
	"cube/internal/model"
)

// RegisterJobs registers validated jobs atomically. Resubmitting an unchanged job is a no-op unless the job is stopped
// or has service instances that have ended. It then gets a new version.
type RegisterJobs struct {
	Jobs []*api.Job
	Set  string `json:",omitempty"` // see api.Job.Set
	// CheckIndex, if non-nil, must match the highest modify index among the submitted jobs, or be 0 if none of them
	// exist yet.
	CheckIndex *uint64 `json:",omitempty"`
}

// RegisteredJob is a command's result for a single job. RegisterJobs returns results in the order the jobs were
// submitted.
type RegisteredJob struct {
	Name       string
	Version    uint64
	Changed    bool   // false if the job is the same as its current version
	Evaluation api.ID // the job's open evaluation, or 0
}

func (b *RegisterJobs) apply(s *state, who string) Result {
	if len(b.Jobs) == 0 {
		return refused(s.index, api.Errorf(api.CodeInvalid, "no jobs to submit"))
	}
	seen := map[string]bool{}
	for _, j := range b.Jobs {
		if err := checkRegistered(j); err != nil {
			return refused(s.index, err)
		}
		if seen[j.Name] {
			return refused(s.index, api.Errorf(api.CodeInvalid, "job %q is defined twice", j.Name))
		}
		seen[j.Name] = true
	}
	if err := s.checkIndex(b.CheckIndex, b.Jobs...); err != nil {
		return refused(s.index, err)
	}
	for _, j := range b.Jobs {
		if err := s.checkImages(j); err != nil {
			return refused(s.index, err)
		}
	}
	pinned, err := s.CheckSubmission(b.Jobs)
	if err != nil {
		return refused(s.index, err)
	}
	s.noteRenames(b)
	r := s.done()
	for _, j := range pinned {
		if known := s.repositoryOf(j); j.Repository == "" && known != "" {
			j = new(*j)
			j.Repository = known
		}
		r.Registered = append(r.Registered, s.registerJob(j, registration{cause: api.CauseRegister, who: who}))
		s.noteOrigin(j, b.Set)
		if !strings.HasPrefix(who, api.TaskTokenPrefix) { // A preview must not keep itself alive.
			s.renewPreview(j.Namespace())
		}
	}
	return r
}

// CheckSubmission returns copies of submitted jobs as RegisterJobs would store them, or the error that it would give.
// Their images need not have been uploaded yet.
func (t *tables) CheckSubmission(jobs []*api.Job) ([]*api.Job, error) {
	if err := t.checkVersions(jobs); err != nil {
		return nil, err
	}
	var pinned []*api.Job
	for _, j := range jobs {
		withSecrets, err := t.PinSecrets(j)
		if err != nil {
			return nil, err
		}
		pinned = append(pinned, withSecrets)
	}
	pinned = api.WithReleaseWaits(pinned, t.Versions)
	return pinned, t.CheckStoredJobs(pinned...)
}

// checkVersions has the rules that hold for a submission and a revert alike.
func (t *tables) checkVersions(jobs []*api.Job) error {
	for _, j := range jobs {
		if err := t.checkType(j); err != nil {
			return err
		}
		if err := t.CheckPreviews(j.Namespace()); err != nil {
			return err
		}
	}
	if err := t.CheckRoutes(jobs...); err != nil {
		return err
	}
	return t.CheckAddresses(jobs...)
}

// noteOrigin records a job's file, its repository and its set, which may be empty. It doesn't create a new version.
func (s *state) noteOrigin(j *api.Job, set string) {
	row := s.jobs.get(j.Name)
	current := row.current()
	file := cmp.Or(j.File, current.File)
	if current.Set == set && current.File == file && current.Repository == j.Repository {
		return
	}
	member := *current
	member.Set = set
	member.File = file
	member.Repository = j.Repository
	s.replaceVersion(row, 0, &member)
	s.noteMounts(&member)
}

// repositoryOf returns the repository that owns the name of a submitted job, or "". If the job has been purged, the
// data that it has left remembers it.
func (t *tables) repositoryOf(j *api.Job) (repository string) {
	if current := t.currentJob(j.Name); current != nil {
		return current.Repository
	}
	for _, b := range t.volumes.bindingsOfJob(j.Name, "") {
		repository = cmp.Or(repository, b.Use.Repository)
	}
	for _, b := range t.hostBindingsOfJob(j.Name) {
		repository = cmp.Or(repository, b.Repository)
	}
	if !j.Type.EveryNode() {
		return repository
	}
	for _, v := range t.Volumes() {
		if v.Owner == j.Name {
			repository = cmp.Or(repository, v.LastUse.Repository)
		}
	}
	return repository
}

// checkRegistered only checks what the state machine relies on, because the server has already validated the job.
func checkRegistered(j *api.Job) error {
	if j == nil || j.Name == "" || len(j.Tasks) == 0 {
		return api.Errorf(api.CodeInvalid, "a job must have a name and at least one task")
	}
	seen := map[string]bool{}
	for _, t := range j.Tasks {
		switch {
		case t == nil || t.Name == "" || seen[t.Name]:
			return api.Errorf(api.CodeInvalid, "tasks in job %q must have unique names", j.Name)
		case t.Count < 0 || t.Count > api.MaxTaskInstances:
			return api.Errorf(api.CodeInvalid, "count for task %q in job %q must be between 0 and %d, got %d",
				t.Name, j.Name, api.MaxTaskInstances, t.Count)
		}
		seen[t.Name] = true
	}
	return nil
}

// registration describes why a new version is being created.
type registration struct {
	cause     string // cause of the new evaluation
	who       string
	automatic bool // true for an automatic revert after a failed deployment
	restart   bool // A restart forces a new version even though the job is unchanged.
	rerun     bool // completed instances run again
}

func (s *state) registerJob(spec *api.Job, r registration) RegisteredJob {
	row := s.jobs.get(spec.Name)
	old := row.current()
	if !r.restart && s.changesNothing(old, spec, r.cause) {
		return RegisteredJob{Name: old.Name, Version: old.Version, Evaluation: s.counters(row.handle).open}
	}
	next := &job{name: spec.Name, handle: s.intern(spec.Name), next: s.firstVersion(spec.Name)}
	if row != nil {
		*next = *row
	}
	accepted := *spec.KeepCounts(old)
	accepted.Version = next.next
	accepted.Stopped = false
	accepted.SkipShutdownDelay = false
	accepted.SubmittedAt = time.Unix(0, s.now).UTC()
	accepted.CreateIndex, accepted.ModifyIndex = s.index, s.index
	accepted.SubmitIndex = s.index
	accepted.Replaces = 0
	accepted.DataImages = nil
	accepted.Scaled = nil
	accepted.Tags = nil
	accepted.StoppedBy = ""
	accepted.Stable = false
	accepted.Unreleased = pendingReleases(next, spec, r)
	accepted.ReleasedAt = time.Time{}
	accepted.KeptCounts = accepted.CountsToKeep(old)
	accepted.Launched = launch.FirstLaunch(old, &accepted, accepted.SubmittedAt)
	if old != nil {
		accepted.CreateIndex = old.CreateIndex
		accepted.Set, accepted.File = old.Set, old.File
		accepted.Repository = old.Repository
		accepted.Replaces = old.SubmittedVersion()
		accepted.DataImages = old.DataImages
		accepted.Run = old.Run
		accepted.DeletedResults = old.DeletedResults
	}
	s.addRenewals(row, &accepted, r)
	next.next++
	before := row
	if r.rerun {
		before = nil // Every task starts a new lineage.
	}
	next.versions = append([]version{s.newVersion(&accepted, before)}, next.versions...)
	if r.cause == api.CauseRevert {
		s.keepCompletionsOf(next, spec.Version)
	}
	s.reopenRestarted(next)
	s.dropVersions(next)
	s.putJob(next)
	s.recount(next)
	s.emit(model.Event{Type: model.EventSubmitted, Job: next.name, Version: accepted.Version, By: s.by,
		Detail: accepted.Provenance()})
	s.queueOfflineSites(old, &accepted)
	s.beginDeployment(&accepted, old, r)
	s.stopBrokenRuns(&accepted, r.who)
	return RegisteredJob{Name: next.name, Version: accepted.Version, Changed: true,
		Evaluation: s.evaluate(next, r.cause, "", nil)}
}

// changesNothing reports whether submitting next leaves the current version old as it is. old may be nil.
func (t *tables) changesNothing(old, next *api.Job, cause string) bool {
	if old == nil || old.Stopped {
		return false
	}
	return api.SpecEqual(old, next) && !t.retries(old, next, cause)
}

// retries reports whether submitting next creates a new version although it has the same content as old.
func (t *tables) retries(old, next *api.Job, cause string) bool {
	return t.retriesRelease(old, next) || model.RetriesFailure(old, t.JobRows(old.Name)) ||
		len(t.reruns(old, next, cause)) > 0
}

// checkIndex returns an error if any of the jobs has been modified since the user ran the plan. Modify indexes are
// strictly increasing, so only the highest needs to be compared.
func (t *tables) checkIndex(check *uint64, jobs ...*api.Job) error {
	if check == nil {
		return nil
	}
	var last *api.Job
	for _, j := range jobs {
		c := t.currentJob(j.Name)
		if c == nil {
			continue
		}
		if c.SubmitIndex > *check {
			return api.Errorf(api.CodeConflict,
				"job %.80q has changed since the plan, which was overtaken by %s. To see how, run 'cube task history %[1]s'",
				c.Name, c.Attribution())
		}
		if last == nil || c.ModifyIndex > last.ModifyIndex {
			last = c
		}
	}
	switch {
	case last == nil && *check != 0:
		return api.Errorf(api.CodeConflict,
			"job %.80q does not exist (expected modify index %d). Run 'cube task plan' again", jobs[0].Name, *check)
	case last != nil && last.ModifyIndex != *check:
		return api.Errorf(api.CodeConflict,
			"job %.80q has changed since the plan (modify index is %d, expected %d). Run 'cube task plan' again",
			last.Name, last.ModifyIndex, *check)
	}
	return nil
}

// checkType rejects a new version if its type is not compatible with the existing job. For example, the slots of a
// service and of a system job have different meanings.
func (t *tables) checkType(j *api.Job) error {
	old := t.currentJob(j.Name)
	if old == nil {
		return nil
	}
	switch {
	case old.Parent != "" && j.Parent == "":
		return api.Errorf(api.CodeConflict, "job %.80q was launched by job %.80q. Update the parent job instead",
			j.Name,
			old.Parent)
	case old.Launches() != j.Launches():
		return api.Errorf(api.CodeConflict,
			"job %.80q cannot be converted to or from a periodic or parameterized job. Stop and purge it first, or choose another name", j.Name)
	case old.Type.EveryNode() != j.Type.EveryNode():
		return api.Errorf(api.CodeConflict,
			"job %.80q is a %s job and cannot become a %s job. Stop and purge it first, or choose another name", j.Name,
			old.Type, j.Type)
	}
	return nil
}

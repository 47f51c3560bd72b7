package api

import (
	"cmp"
	"slices"
	"strings"

	"cube/api/brief"
	"cube/api/reason"
)

// RestartRequest is a request to replace a job's instances without changing their specification.
type RestartRequest struct {
	// Task is the task to restart. If it is empty, all tasks are restarted. It is required if Instances is set and the
	// job has multiple tasks.
	Task      string `json:",omitempty"`
	Instances []int  `json:",omitempty"` // instance numbers; empty selects all
	// CheckIndex, if set, must match the job's modify index. Otherwise, the request fails with CodeConflict and nothing
	// is written.
	CheckIndex *uint64 `json:",omitempty"`
}

// Restarted describes the restarts that apply to a job version.
type Restarted struct {
	// The Of field holds the version that was restarted, or 0 if this version was not created by a restart. After
	// consecutive restarts, it still refers to the originally submitted version.
	Of uint64 `json:",omitempty"`
	// Renewals lists all restarts that may still be in progress, including those carried over from earlier versions.
	Renewals []Renewal `json:",omitempty"`
}

// Renewal forces a task's instances to be replaced even though the task has not changed. It applies to instances whose
// job version is lower than the Before field.
type Renewal struct {
	Task   string
	Slots  []int `json:",omitempty"` // sorted; empty selects all slots
	Before uint64
}

// Renews reports whether a pending restart applies to the instance with the given task, slot and version.
func (j *Job) Renews(task string, slot uint32, version uint64) bool {
	if j.Restarted == nil {
		return false
	}
	return slices.ContainsFunc(j.Restarted.Renewals, func(r Renewal) bool { return r.Covers(task, slot, version) })
}

// BeginsRenewal reports whether this version has added a renewal of the task, rather than carried it over.
func (j *Job) BeginsRenewal(task string) bool {
	return j.Restarted != nil && slices.ContainsFunc(j.Restarted.Renewals, func(r Renewal) bool {
		return r.Task == task && r.Before == j.Version
	})
}

// With returns r, which may be nil, with further renewals. It doesn't change r.
func (r *Restarted) With(renewals ...Renewal) *Restarted {
	if len(renewals) == 0 {
		return r
	}
	next := *cmp.Or(r, &Restarted{})
	next.Renewals = slices.Concat(next.Renewals, renewals)
	return &next
}

// Covers reports whether the renewal applies to the given instance. See Job.Renews.
func (r Renewal) Covers(task string, slot uint32, version uint64) bool {
	if r.Task != task || version >= r.Before {
		return false
	}
	if len(r.Slots) == 0 {
		return true
	}
	_, found := slices.BinarySearch(r.Slots, int(slot))
	return found
}

// IsRestart reports whether this version was created by a restart, in which case it has the same specification as the
// previous version.
func (j *Job) IsRestart() bool { return j.Restarted != nil && j.Restarted.Of > 0 }

// SubmittedVersion returns the number of this version, or of the one that it restarts.
func (j *Job) SubmittedVersion() uint64 {
	if j.IsRestart() {
		return j.Restarted.Of
	}
	return j.Version
}

// Restart returns the values of the Restarted and Origin fields for the new version created by restarting j. The slots
// must be sorted. If none are given, all instances are restarted.
func (j *Job) Restart(task string, slots []int, version uint64) (*Restarted, Reason) {
	next := &Restarted{Of: j.SubmittedVersion()}
	if j.Restarted != nil {
		next.Renewals = slices.Clone(j.Restarted.Renewals)
	}
	for _, t := range j.Tasks {
		if task != "" && t.Name != task {
			continue
		}
		if len(slots) == 0 { // Restarting all of a task's instances supersedes any earlier restarts of that task.
			next.Renewals = slices.DeleteFunc(next.Renewals, func(r Renewal) bool { return r.Task == t.Name })
		}
		next.Renewals = append(next.Renewals, Renewal{Task: t.Name, Slots: slots, Before: version})
	}
	what := ""
	switch {
	case len(slots) > 0:
		what = j.instances(task, slots)
	case len(j.Tasks) > 1:
		what = task
	}
	return next, reason.RestartOf.New(next.Of, what)
}

// instances formats the instance names for the given task and slots, listing only the first few.
func (j *Job) instances(task string, slots []int) string {
	if task == "" {
		task = j.Tasks[0].Name
	}
	names := make([]string, len(slots))
	for i, slot := range slots {
		names[i] = InstanceName(j.Name, task, uint32(slot))
	}
	return brief.List(names, 3)
}

// Pending returns the unfinished restarts to carry over to the job's next version. The callback reports whether a
// restart still has instances to replace.
func (r *Restarted) Pending(needed func(Renewal) bool) *Restarted {
	if r == nil {
		return nil
	}
	var left []Renewal
	for _, renewal := range r.Renewals {
		if needed(renewal) {
			left = append(left, renewal)
		}
	}
	if len(left) == 0 {
		return nil
	}
	return &Restarted{Renewals: left}
}

// CheckRestart validates r and returns the instance numbers to restart, sorted and deduplicated. It has no access to
// the state store, so it can't tell which instances have completed. For system jobs, CheckRestart also can't tell
// whether the instances exist.
func (j *Job) CheckRestart(r RestartRequest) ([]int, error) {
	var names []string
	for _, t := range j.Tasks {
		names = append(names, t.Name)
	}
	t := j.Task(r.Task)
	switch {
	case j.OneOff != nil:
		return nil, j.CheckNotOneOff()
	case j.Stopped:
		return nil, Errorf(CodeConflict, "job %.80q is stopped: start it with 'cube task run%s' instead", j.Name,
			NamespaceFlag(j.Namespace()))
	case r.Task != "" && t == nil:
		return nil, Errorf(CodeNotFound, "job %.80q has no task %.80q. Available: %s", j.Name, r.Task,
			strings.Join(names, ", "))
	case r.Task == "" && len(names) == 1:
		t = j.Tasks[0]
	case t == nil && len(r.Instances) > 0:
		return nil, Errorf(CodeInvalid, "job %.80q has %d tasks: specify a task, such as %s/%s", j.Name, len(names),
			j.Name, names[0])
	}
	wouldRestart := func(o *Task) bool {
		selected := t == nil || o == t
		return selected && j.Slots(o) > 0
	}
	if !slices.ContainsFunc(j.Tasks, wouldRestart) {
		return nil, Errorf(CodeConflict, "job %.80q has no instances to restart: count is 0", j.Name)
	}
	slots := slices.Clone(r.Instances)
	slices.Sort(slots)
	slots = slices.Compact(slots)
	for _, slot := range slots {
		if slot < 0 || slot >= j.Slots(t) {
			return nil, Errorf(CodeNotFound,
				"instance %s[%d] not found: the highest-numbered instance is %s[%d]",
				t.Name, slot, t.Name, j.Slots(t)-1)
		}
	}
	return slots, nil
}

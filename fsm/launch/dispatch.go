package launch

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/api/reason"
)

// Dispatch is the result of a dispatch request. It holds either a new job to submit (Child) or the job launched by an
// earlier attempt at the same request (Existing).
type Dispatch struct {
	Child    *api.Job
	Existing *api.Job
}

// Dispatch launches a job in response to a user request. newDigits generates the 8-digit job name suffix and must
// return a new value on each call.
//
// Clients can set a request ID to make retries safe. As long as the child job exists, repeating the request returns
// that job, even if the parent has since changed.
func (t *Table) Dispatch(parent *api.Job, r *api.DispatchRequest, jobs Jobs, who string,
	newDigits func() string) (d Dispatch, err error) {
	d.Existing, err = t.findByRequest(parent.Name, r, jobs)
	if err != nil || d.Existing != nil {
		return d, err
	}
	if err := cmp.Or(parent.CheckDispatch(r), jobs.NoRoom); err != nil {
		return d, err
	}
	if p := parent.Periodic; p != nil && !p.AllowsOverlap() {
		if other := t.First(parent.Name, Active); other != "" {
			return d, api.Errorf(api.CodeConflict,
				"cannot dispatch job %.80q: %s is still running, and runs must not overlap. Wait for it, or run 'cube task stop %[2]s'", parent.Name, other)
		}
	}
	if t.Count(parent.Name, Queued, Active) >= api.MaxUnfinished {
		return d, api.Errorf(api.CodeConflict,
			"cannot dispatch job %.80q: the limit of %d unfinished runs has been reached. Stop a run or wait for one to finish",
			parent.Name, api.MaxUnfinished)
	}
	name := parent.Name + "-" + newDigits()
	for jobs.Exists(name) { // try again if this name is already used by another job
		name = parent.Name + "-" + newDigits()
	}
	d.Child = jobs.childOf(parent, name, reason.Dispatched.New(r.ID))
	d.Child.SubmittedBy, d.Child.Dispatched = who, parent.Dispatch(r)
	d.Child.Run.Queued = t.MustQueue(parent)
	if r.Resources != (api.RunSize{}) {
		d.Child.Tasks = slices.Clone(d.Child.Tasks)
		d.Child.Tasks[0] = r.Resources.ApplyTo(d.Child.Tasks[0])
	}
	return d, nil
}

// Knows reports whether one of the parent's runs has the request ID.
func (t *Table) Knows(parent, id string) bool {
	_, ok := t.requests.Get(request{parent: parent, id: id})
	return ok
}

// findByRequest returns the job already launched under r's request ID, or nil. It returns a CodeConflict error if the
// ID was used for a different request.
func (t *Table) findByRequest(parent string, r *api.DispatchRequest, jobs Jobs) (*api.Job, error) {
	if r.ID == "" {
		return nil, nil
	}
	found, ok := t.requests.Get(request{parent: parent, id: r.ID})
	if !ok {
		return nil, nil
	}
	child := jobs.Job(found.name)
	if !child.Dispatched.Same(r) {
		return nil, api.Errorf(api.CodeConflict,
			"id %.80q was already used for a different request, which launched job %s", r.ID, child.Name)
	}
	return child, nil
}

package scheduler

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// Offers returns the nodes that pass all filters of a job's tasks, sorted by ID. It doesn't check whether the nodes
// have enough CPU, memory and disk space.
func Offers(s State, job *api.Job, o Options) []api.Offer {
	b := &batch{state: s, options: o, view: newView(s, o), plan: &model.Plan{}}
	for _, e := range reserved(s, nil) {
		if e.Priority >= job.Priority {
			b.applyReservations(e.Job, e.Reservations)
		}
	}
	refused := newBitmap(len(b.view.nodes))
	for _, t := range job.Tasks {
		r := newRequest(b.view, job, t).forSlot(0)
		for node := range b.view.nodes {
			if !r.feasible.has(node) || !r.passesOthers(node) {
				refused.put(node, true)
			}
		}
	}
	offers := []api.Offer{}
	for node, n := range b.view.nodes {
		if !refused.has(node) {
			offers = append(offers,
				api.Offer{NodeID: n.ID, Node: n.Name, Datacenter: n.Datacenter, Meta: n.Meta, Free: b.view.free[node]})
		}
	}
	return offers
}

// requireChosenNode adds the filter for api.DispatchRequest.Node.
func (r *request) requireChosenNode() {
	if r.job.Dispatched == nil || r.job.Dispatched.Node == "" {
		return
	}
	id := r.job.Dispatched.Node
	f, only := filter{Filter: api.Filter{Kind: api.FilterChosen, Name: id}}, newBitmap(len(r.view.nodes))
	if n := r.view.node(id); n != nil {
		f.Name = n.Name
		only.put(r.view.ordinal(id), true)
	}
	r.allowed.intersect(r.addFixedSet("chosen "+id, f, only, func(n *api.Node) api.Reason { return value(n.Name) }))
}

// chosenNodeRecheck is how often a waiting run checks whether its chosen node still exists.
const chosenNodeRecheck = 5 * time.Minute

// limitWait ends a run that has no instance and can't get one, once api.DispatchRequest.Wait has passed or its chosen
// node has been removed.
func (c *reconciler) limitWait() {
	d, p := c.job.Dispatched, c.result
	if d == nil || c.full {
		return
	}
	advances := len(p.Placements)+len(p.Reservations) > 0
	if p.Status != api.EvalBlocked || advances {
		return
	}
	since := c.since
	for i := range c.rows {
		if c.rows[i].Live() {
			return
		}
		if ended := time.Unix(0, c.state.RescheduleHistory(c.rows[i].ID).EndedAt); ended.After(since) {
			since = ended
		}
	}
	unplaced := slices.IndexFunc(p.Explanations, func(e api.Explanation) bool {
		return e.NoNodeFits() || reason.Has(e.Note, reason.NoNodes)
	})
	why := reason.RunGaveUp.New(d.Wait)
	due := since.Add(d.Wait)
	switch {
	case unplaced < 0:
		return
	case d.Node != "" && c.view.node(d.Node) == nil:
		why = reason.RunNodeRemoved.New()
	case d.Wait == 0:
		if d.Node != "" { // Nothing else would tell the run that its node was removed.
			c.wake(time.Unix(0, c.options.Now).Add(chosenNodeRecheck))
		}
		return
	case due.UnixNano() > c.options.Now:
		c.wake(due)
		return
	}
	e, _ := c.addNote(c.job.Task(p.Explanations[unplaced].Task), why)
	e.GaveUp = true
	p.Status = api.EvalComplete
	p.WakeAt = 0
}

// Package deployment implements the deployment table and its state transitions as pure functions for the state machine.
package deployment

import (
	"cube/api"
	"cube/fsm/rowtree"
	"cube/internal/model"
)

// Table holds all deployments, indexed by ID and by job. It is not safe for concurrent use. Callers must not modify the
// returned deployments.
type Table struct {
	rows   rowtree.Map[api.ID, *model.Deployment]
	byJob  rowtree.Dense[key]
	active rowtree.Dense[api.ID]
}

type key struct {
	job string
	id  api.ID
}

// New returns an empty table.
func New() Table {
	return Table{
		rows: rowtree.NewMap[api.ID, *model.Deployment](),
		byJob: rowtree.NewDense(func(a, b key) bool {
			if a.job != b.job {
				return a.job < b.job
			}
			return a.id < b.id
		}),
		active: rowtree.NewDense(func(a, b api.ID) bool { return a < b }),
	}
}

// Copy returns a copy in constant time.
func (t *Table) Copy() Table {
	return Table{rows: t.rows.Copy(), byJob: t.byJob.Copy(), active: t.active.Copy()}
}

// Len returns the number of deployments.
func (t *Table) Len() int { return t.rows.Len() }

// Get returns the deployment with the given ID, or nil if it does not exist.
func (t *Table) Get(id api.ID) *model.Deployment {
	d, _ := t.rows.Get(id)
	return d
}

// OfJob returns a job's deployments, newest first.
func (t *Table) OfJob(job string) []*model.Deployment {
	var out []*model.Deployment
	t.byJob.Descend(key{job, ^api.ID(0)}, func(k key) bool {
		if k.job != job {
			return false
		}
		out = append(out, t.Get(k.id))
		return true
	})
	return out
}

// Newest returns a job's newest deployment, or nil if it has none.
func (t *Table) Newest(job string) (d *model.Deployment) {
	t.byJob.Descend(key{job, ^api.ID(0)}, func(k key) bool {
		if k.job == job {
			d = t.Get(k.id)
		}
		return false
	})
	return d
}

// Each visits all deployments, oldest first, until visit returns false.
func (t *Table) Each(visit func(*model.Deployment) bool) {
	t.rows.Scan(func(_ api.ID, d *model.Deployment) bool { return visit(d) })
}

// Reverse visits all deployments, newest first, until visit returns false.
func (t *Table) Reverse(visit func(*model.Deployment) bool) {
	t.rows.Reverse(func(_ api.ID, d *model.Deployment) bool { return visit(d) })
}

// Active visits the active deployments, oldest first, until visit returns false.
func (t *Table) Active(visit func(*model.Deployment) bool) {
	t.active.Scan(func(id api.ID) bool { return visit(t.Get(id)) })
}

// NumActive returns the number of active deployments.
func (t *Table) NumActive() int { return t.active.Len() }

// Set adds or replaces a deployment.
func (t *Table) Set(d *model.Deployment) {
	t.rows.Set(d.ID, d)
	t.byJob.Set(key{d.Job, d.ID})
	if d.Status.Active() {
		t.active.Set(d.ID)
	} else {
		t.active.Delete(d.ID)
	}
}

func (t *Table) Delete(d *model.Deployment) {
	t.rows.Delete(d.ID)
	t.byJob.Delete(key{d.Job, d.ID})
	t.active.Delete(d.ID)
}

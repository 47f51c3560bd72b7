// Package launch decides when periodic and parameterized jobs launch a run. Each run is a separate child job, and the
// package provides an index of these jobs. All functions are pure. The state machine is responsible for storing the
// jobs and tracking which have finished.
package launch

import (
	"maps"

	"cube/api"
	"cube/fsm/rowtree"
)

// Table indexes parent jobs and their children. It stores only names and can be rebuilt from the jobs. It is not safe
// for concurrent use.
type Table struct {
	periodic rowtree.Dense[string] // periodic jobs that are not stopped
	children rowtree.Tree[child]
	stages   rowtree.Tree[staged] // the children again
	requests rowtree.Tree[request]
	oneOffs  rowtree.Tree[child] // not among the children, because they are no runs of their parent
}

// request maps a dispatch request ID to the resulting child job.
type request struct{ parent, id, name string }

// child is the sort key for a parent's child jobs, oldest first.
type child struct {
	parent string
	create uint64 // create is the log index of the launch. It is unique because each entry launches at most one job.
	name   string
}

// New returns an empty table.
func New() Table {
	byAge := func(a, b *child) bool {
		if a.parent != b.parent {
			return a.parent < b.parent
		}
		return a.create < b.create
	}
	return Table{
		periodic: rowtree.NewDense(func(a, b string) bool { return a < b }),
		children: rowtree.New(byAge),
		oneOffs:  rowtree.New(byAge),
		stages:   rowtree.New(stagedLess),
		requests: rowtree.New(func(a, b *request) bool {
			if a.parent != b.parent {
				return a.parent < b.parent
			}
			return a.id < b.id
		}),
	}
}

// Copy returns a copy in constant time.
func (t *Table) Copy() Table {
	return Table{periodic: t.periodic.Copy(), children: t.children.Copy(), requests: t.requests.Copy(),
		oneOffs: t.oneOffs.Copy(), stages: t.stages.Copy()}
}

// Len returns the number of launched jobs.
func (t *Table) Len() int { return t.children.Len() }

// Update updates the table after a job's current version has changed. old is nil for a new job, and current for a
// purged one. Update reports whether the launch schedule may have changed.
func (t *Table) Update(name string, old, current *api.Job) (changed bool) {
	_, wasScheduled := t.periodic.Get(name)
	periodic := current != nil && current.Periodic != nil
	if periodic && !current.Stopped {
		t.periodic.Set(name)
	} else if wasScheduled {
		t.periodic.Delete(name)
	}
	if old.IsRun() {
		t.stages.Delete(stagedOf(old))
	}
	if current.IsRun() {
		t.stages.Set(stagedOf(current))
	}
	switch {
	case old == nil && current != nil && current.Parent != "":
		t.treeOf(current).Set(child{current.Parent, current.CreateIndex, name})
		if d := current.Dispatched; d != nil && d.ID != "" {
			t.requests.Set(request{current.Parent, d.ID, name})
		}
	case current == nil && old != nil && old.Parent != "":
		t.treeOf(old).Delete(child{parent: old.Parent, create: old.CreateIndex})
		if d := old.Dispatched; d != nil {
			t.requests.Delete(request{parent: old.Parent, id: d.ID})
		}
	}
	return wasScheduled || periodic
}

func (t *Table) treeOf(j *api.Job) *rowtree.Tree[child] {
	if j.OneOff != nil {
		return &t.oneOffs
	}
	return &t.children
}

// OneOffs returns the one-off jobs of parent, newest first.
func (t *Table) OneOffs(parent string) (names []string) {
	t.oneOffs.Descend(child{parent: parent, create: ^uint64(0)}, func(c child) bool {
		if c.parent == parent {
			names = append(names, c.name)
		}
		return c.parent == parent
	})
	return names
}

// OneOffParents returns the sorted names of all jobs that have one-off jobs.
func (t *Table) OneOffParents() (out []string) {
	t.oneOffs.Scan(func(c child) bool {
		if len(out) == 0 || out[len(out)-1] != c.parent {
			out = append(out, c.parent)
		}
		return true
	})
	return out
}

// Periodic returns the sorted names of the periodic jobs that are not stopped.
func (t *Table) Periodic() (names []string) {
	t.periodic.Scan(func(name string) bool { names = append(names, name); return true })
	return names
}

// Each visits the jobs launched by parent, newest first, until visit returns false.
func (t *Table) Each(parent string, visit func(name string) bool) {
	t.children.Descend(child{parent: parent, create: ^uint64(0)}, func(c child) bool {
		return c.parent == parent && visit(c.name)
	})
}

// Children returns the jobs launched by parent, newest first.
func (t *Table) Children(parent string) (names []string) {
	t.Each(parent, func(name string) bool { names = append(names, name); return true })
	return names
}

// Parents returns the sorted names of all parent jobs with more than the given number of children. It scans all
// children.
func (t *Table) Parents(keep int) (out []string) {
	parent, n := "", 0
	t.children.Scan(func(c child) bool {
		if c.parent != parent {
			parent, n = c.parent, 0
		}
		n++
		if n == keep+1 {
			out = append(out, parent)
		}
		return true
	})
	return out
}

// childOf builds a child job from parent.
func (jobs Jobs) childOf(parent *api.Job, name string, origin api.Reason) *api.Job {
	if parent.AwaitsAnyRelease() {
		secrets := api.SecretVersions{} // Only the code is held back.
		maps.Copy(secrets, jobs.Released.SecretVersions())
		maps.Copy(secrets, parent.SecretVersions())
		parent = jobs.Released.WithSecretVersions(secrets)
	}
	spec := *parent
	spec.Name = name
	spec.Parent = parent.Name
	spec.Origin = origin
	spec.Scheduled = parent.Periodic != nil
	spec.Periodic = nil
	spec.Parameterized = nil
	spec.Launched = nil
	spec.Source = nil
	spec.DeletedResults = 0
	return &spec
}

package fsm

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/rowtree"
	"cube/internal/model"
)

// A host path is the machine's own directory, so it has no copies, moves or backups. All that the state knows is
// where a slot has written to it.

func newHostBindings() rowtree.Tree[api.HostBinding] {
	return rowtree.New(func(a, b *api.HostBinding) bool {
		return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.Task, b.Task),
			cmp.Compare(a.Source, b.Source)) < 0
	})
}

// HostBindings returns the bindings that keep a slot of a task on its node.
func (t *tables) HostBindings(j *api.Job, task *api.Task, slot uint32) []api.HostBinding {
	var candidates []api.HostBinding
	// Fast path: this runs for every placement.
	if t.hostBindings.Len() > 0 {
		candidates = t.hostBindings.While(api.HostBinding{Job: j.VolumeOwner(), Slot: slot},
			func(b api.HostBinding) bool { return b.Job == j.VolumeOwner() && b.Slot == slot })
	}
	if len(candidates) == 0 {
		return nil
	}
	// A one-off job has only one of its parent's tasks, but the lookup needs all of them.
	if parent := t.currentJob(j.Parent); j.OneOff != nil && parent != nil {
		j = new(*j)
		j.Tasks = parent.Tasks
	}
	return j.HostBindingsOf(task, candidates)
}

// AllHostBindings returns all bindings to host paths, ordered by job and slot.
func (t *tables) AllHostBindings() []api.HostBinding { return t.hostBindings.Items() }

// HostBindingsOn returns the bindings to a node's host paths. The node may be gone.
func (t *tables) HostBindingsOn(node string) []api.HostBinding {
	return slices.DeleteFunc(t.AllHostBindings(), func(b api.HostBinding) bool { return b.NodeID != node })
}

func (t *tables) hostBindingsOfJob(job string) []api.HostBinding {
	return t.hostBindings.While(api.HostBinding{Job: job}, func(b api.HostBinding) bool { return b.Job == job })
}

// checkHostBindings returns why the slot can't run on the node, or "".
func (t *tables) checkHostBindings(j *api.Job, task string, slot uint32, node string) api.Reason {
	for _, b := range t.HostBindings(j, j.Task(task), slot) {
		if b.NodeID != node {
			return reason.HostPathElsewhere.New(b.Source, b.NodeName)
		}
	}
	return ""
}

// bindHostPaths binds the placement's slot to the host paths that it writes to. See bind for why it does so now.
func (s *state) bindHostPaths(j *api.Job, p *model.Placement) {
	task := j.Task(p.Task)
	if len(task.WrittenHostPaths()) == 0 {
		return
	}
	// Delete the old bindings first, because they may have the task's previous name.
	for _, old := range s.HostBindings(j, task, p.Slot) {
		s.hostBindings.Delete(old)
	}
	n, _ := s.nodes.get(p.Node)
	// Use the owner's job, because a console or a release step has no task file.
	owner := cmp.Or(s.currentJob(j.VolumeOwner()), j)
	for _, b := range j.NewHostBindings(task, p.Slot) {
		b.VolumeUse = mountOfHostPath(owner, task, b.Source).use()
		s.putHostBinding(b, n.node)
	}
}

// putHostBinding binds a slot to a node, unless the path has no lasting files there.
func (s *state) putHostBinding(b api.HostBinding, n *api.Node) {
	b.NodeID, b.NodeName = n.ID, n.Name
	b.Machine = n.Machine()
	if n.KeepsFilesAt(b.Source) {
		s.hostBindings.Set(b)
	}
}

// bindOrphan binds an orphan's slot to the host paths that it has written to since the snapshot.
func (s *state) bindOrphan(o Orphan, n *api.Node) {
	for _, b := range o.HostPaths {
		if old, known := s.hostBindings.Get(b); known && !old.Unused {
			b.VolumeUse = old.VolumeUse // It describes the restored job.
		}
		s.putHostBinding(b, n)
		s.touch(WatchKey{Table: TableVolumes})
	}
}

// writerOfHostPath returns the task of j that uses a binding, or nil.
func (t *tables) writerOfHostPath(j *api.Job, b api.HostBinding) *api.Task {
	for _, task := range j.Tasks {
		for _, o := range t.HostBindings(j, task, b.Slot) {
			if o.Task == b.Task && o.Source == b.Source {
				return task
			}
		}
	}
	return nil
}

// mountOfHostPath is like mountOf. The count doesn't matter, because the directory is the machine's. task may be nil.
func mountOfHostPath(j *api.Job, task *api.Task, source string) mount {
	if task == nil {
		return mount{job: j}
	}
	return mount{job: j, tasks: []*api.Task{task}, seen: task.UseOf(source).Mounts}
}

// refreshHostBindings moves a machine's bindings to n if the machine has rejoined as that node. It also ends the node's
// bindings to paths that turn out to hold no lasting files.
func (s *state) refreshHostBindings(n *api.Node, joined bool) {
	machine := n.Machine()
	for _, b := range s.AllHostBindings() {
		rejoined := joined && machine != "" && b.Machine == machine
		if b.NodeID != n.ID && !rejoined {
			continue
		}
		s.putHostBinding(b, n)
		if !n.KeepsFilesAt(b.Source) {
			s.endHostBinding(b)
		}
	}
}

func (s *state) endHostBinding(b api.HostBinding) {
	s.hostBindings.Delete(b)
	s.touch(WatchKey{Table: TableVolumes})
	s.resourcesFreed()
}

// ReleaseHostPath ends the bindings to a path of a node. A slot is bound again by its next placement.
type ReleaseHostPath struct{ Node, Path string }

func (c *ReleaseHostPath) apply(s *state, _ string) Result {
	for _, b := range s.HostBindingsOn(c.Node) {
		if b.Source == c.Path {
			s.endHostBinding(b)
		}
	}
	s.touch(WatchKey{Table: TableVolumes})
	return s.done()
}

func (s *state) restoreHostBinding(r *reader) {
	var b api.HostBinding
	r.json(&b)
	s.hostBindings.Set(b)
}

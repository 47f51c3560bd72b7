package lifecycle

import (
	"cmp"
	"slices"

	"pgregory.net/rapid"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

// In addition to CPU and memory, instances use ports and volumes.

// sharedPort is a static port that several jobs compete for. Only one instance per node can have it.
const sharedPort = 8080

// volumesOf returns a machine's volumes. Three machines have a writable volume. Of the other two, one has
// a read-only volume and one has none.
func volumesOf(machine int) []api.NodeVolume {
	if machine == machines-1 {
		return nil
	}
	return []api.NodeVolume{{Name: "data", Path: "/data", ReadOnly: machine == 3}}
}

// drawClaims adds random ports or volumes to a task, or makes it stop first.
func (w *world) drawClaims(job *api.Job, task *api.Task) {
	if !job.Type.EveryNode() && w.pick("static port", 3) == 0 {
		task.Ports = append(task.Ports, api.Port{Label: "http", Static: sharedPort})
	}
	if w.pick("dynamic port", 3) == 0 {
		task.Ports = append(task.Ports, api.Port{Label: "peer"})
	}
	switch w.pick("holds", 4) {
	case 0:
		access := rapid.SampledFrom(api.AccessModes()).Draw(w.t, "access")
		task.Volumes = []api.VolumeRequest{{Name: "data", Destination: "/data", Access: access}}
		if access == api.AccessSingleWriter {
			task.Update.Order = api.OrderStopFirst
			task.Update.Canary, task.Update.AutoPromote = 0, false
		}
	case 1:
		if job.Type != api.JobService {
			return
		}
		task.Update.Order, task.Migrate.Order = api.OrderStopFirst, api.OrderStopFirst
		task.Update.Canary, task.Update.AutoPromote = 0, false
	}
}

// shrinkTask reduces a task's requirements so that all tasks fit.
func shrinkTask(job *api.Job, task *api.Task) {
	if job.Type.EveryNode() {
		task.Volumes = nil
	}
	task.Volumes, task.Ports = slices.Clone(task.Volumes), slices.Clone(task.Ports)
	for i := range task.Volumes {
		task.Volumes[i].Access = api.AccessMultiReader
	}
	for i := range task.Ports {
		if p := &task.Ports[i]; p.Static != 0 && (job.Name != "web" || len(task.Volumes) > 0) {
			p.Static = 0
		} else if p.Static != 0 {
			task.Count = min(task.Count, 2) // two tasks with two instances each, on five nodes
		}
	}
}

// checkExclusive checks that a new instance does not share a port or a single-writer volume with another instance on
// the machine. It considers what is actually running on the machine, not what the state says.
func (w *world) checkExclusive(m *machine, id api.ID, i *instance) {
	hold := map[string]api.VolumeUsers{}
	for _, other := range m.live() {
		o := m.instances[other]
		for _, p := range o.ports {
			if slices.ContainsFunc(i.ports, func(own api.PortBinding) bool { return own.Host == p.Host }) {
				w.fatalf("#%d starts on %s with port %d, but #%d has it: %+v", id, m.id, p.Host, other, o)
			}
		}
		for _, v := range o.task.Volumes {
			of := hold[v.Source]
			of.Add(v.Access)
			hold[v.Source] = of
		}
	}
	for _, v := range i.task.Volumes {
		if of := hold[v.Source]; !of.Allows(v.Access) {
			w.fatalf("#%d starts on %s with volume %s as %s, which is in use as %s", id, m.id, v.Source, v.Access, of)
		}
	}
}

// writer is a slot that writes to the volume. All runs of a periodic or parameterized job count as one job.
type writer struct {
	job, task string
	slot      uint32
}

// checkOwnData checks that once a slot has written to one machine's volume, it never writes to another machine's, no
// matter what happens in between. It considers what the machines have run, not the bindings in the state.
func (w *world) checkOwnData(m *machine, job *api.Job, row *model.AllocationRow, t *api.Task) {
	if len(t.Volumes) == 0 || t.Volumes[0].Reads() || job.Type.EveryNode() {
		return
	}
	slot := writer{cmp.Or(job.Parent, job.Name), row.Task, row.Slot}
	if home, ok := w.written[slot]; ok && home != m.id {
		w.fatalf("#%d of %+v starts on %s, but its data is on %s", row.ID, slot, m.id, home)
	}
	w.written[slot] = m.id
}

// checkClaims checks a placement. It must have the required ports and volumes.
func (w *world) checkClaims(s *fsm.Snapshot, job *api.Job, a *model.Placement) {
	t := s.JobVersion(job.Name, a.Version).Task(a.Task)
	for i, want := range t.Ports {
		if len(a.Ports) != len(t.Ports) || a.Ports[i].Label != want.Label || a.Ports[i].Host == 0 ||
			(want.Static != 0 && a.Ports[i].Host != want.Static) {
			w.fatalf("%s[%d] requires ports %+v but got %+v", t.Name, a.Slot, t.Ports, a.Ports)
		}
	}
	for i := range t.Volumes {
		if lack := s.Node(a.Node).LacksVolume(&api.Job{}, &t.Volumes[i]); lack != "" {
			w.fatalf("%s[%d] was placed on %s: %s", t.Name, a.Slot, a.Node, lack)
		}
	}
}

package scheduler

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// VolumeSet is a set of volumes that need one new node, along with the instances that have to run there.
type VolumeSet struct {
	Volumes   []string
	Instances []model.TaskOfJob // a task appears once for each of its instances
	// RulesOut returns why a node can't take the data, or "". It is asked again after each choice for another set.
	RulesOut func(*api.Node) api.Reason

	// PlaceVolumes sets one of these.
	Node     *api.Node
	Refusals []NodeRefusal // of the nodes that are not down

	siblings []int32 // how many instances of its tasks each node has
}

// NodeRefusal says why a node was not chosen.
type NodeRefusal struct {
	Node *api.Node
	Why  api.Reason
}

// PlaceVolumes chooses for each set a node that can run its instances once it has the volumes, and counts them against
// that node for the other sets. It keeps replicas apart, then prefers the most free memory, and preempts nothing.
func PlaceVolumes(s State, sets []*VolumeSet) {
	v := newView(s, Options{})
	choices := map[*VolumeSet]int{}
	for _, set := range sets {
		fitting, _ := set.candidates(v)
		choices[set] = len(fitting)
	}
	sets = slices.Clone(sets)
	slices.SortStableFunc(sets, func(a, b *VolumeSet) int { // The hardest go first.
		return cmp.Or(cmp.Compare(choices[a], choices[b]), cmp.Compare(b.total().Memory, a.total().Memory))
	})
	for _, set := range sets {
		fitting, refusals := set.candidates(v)
		if len(fitting) == 0 {
			set.Refusals = refusals
			continue
		}
		node := slices.MaxFunc(fitting, func(a, b int) int {
			return cmp.Or(cmp.Compare(set.siblings[b], set.siblings[a]),
				cmp.Compare(v.free[a].Memory, v.free[b].Memory))
		})
		set.Node = v.nodes[node]
		v.assign(node, set.total(), grant{ports: set.staticPorts()})
	}
}

func (set *VolumeSet) total() (sum api.Resources) {
	for _, i := range set.Instances {
		sum = sum.Add(i.Task.Reserved())
	}
	return sum
}

func (set *VolumeSet) staticPorts() (ports []api.PortBinding) {
	for _, i := range set.Instances {
		for _, p := range i.Task.Ports {
			if p.Static != 0 {
				ports = append(ports, api.PortBinding{Host: p.Static, Count: p.Count})
			}
		}
	}
	return ports
}

func (set *VolumeSet) candidates(v *view) (fitting []int, refusals []NodeRefusal) {
	why := make([]api.Reason, len(v.nodes))
	set.siblings = make([]int32, len(v.nodes))
	for _, i := range slices.Compact(slices.Clone(set.Instances)) {
		t := *i.Task
		t.Volumes = slices.DeleteFunc(slices.Clone(t.Volumes), func(r api.VolumeRequest) bool {
			return slices.Contains(set.Volumes, r.Source)
		})
		r := newRequest(v, i.Job, &t)
		r.count(slices.Collect(v.state.JobRows(i.Job.Name)), nil)
		for node, n := range v.nodes {
			set.siblings[node] += int32(v.counts.task[node])
			for f := range r.failedFilters(node) {
				why[node] = cmp.Or(why[node], reason.TogetherTask.New(t.Name, new(f.failure(n)).Reason()))
			}
		}
	}
	for node, n := range v.nodes {
		if n.Status == api.NodeDown {
			continue
		}
		refused := cmp.Or(set.RulesOut(n), why[node], lacksRoom(n, set.total(), v.free[node]))
		if refused != "" {
			refusals = append(refusals, NodeRefusal{n, refused})
		} else {
			fitting = append(fitting, node)
		}
	}
	return fitting, refusals
}

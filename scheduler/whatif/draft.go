// Package whatif predicts the effects of changes to a cluster. It applies hypothetical changes to a copy of the cluster
// state, runs the real scheduler, and summarizes the resulting plans. The package is deterministic and never modifies
// the original state.
package whatif

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"cube/api"
	"cube/internal/model"
	"cube/scheduler"
)

// State is the cluster state required by a simulation. It extends scheduler.State with per-allocation resources so that
// the simulation can free them. It is implemented by *fsm.Snapshot.
type State interface {
	scheduler.State
	Ports(allocation api.ID) []api.PortBinding
	Claims(allocation api.ID) []api.DeviceClaim
	NextVersion(job string) uint64
	// Rows yields all allocations.
	Rows() iter.Seq[model.AllocationRow]
	// Waiting returns up to limit open evaluations, sorted by priority and then by ID.
	Waiting(status api.EvaluationStatus, limit int) []*api.Evaluation
}

// draft overlays hypothetical changes on a State without modifying it. Only the per-node totals are copied.
type draft struct {
	State
	nodes         []*api.Node
	held          []api.Resources
	devices       [][]int16 // indexed by node ordinal; nil if the node has no devices
	jobs          map[string]*api.Job
	rows          map[api.ID]model.AllocationRow // rows that differ from the underlying state
	ports         map[nodePort]bool              // overrides the port usage in the underlying state
	usage         map[api.Root]api.QuotaUsage    // difference from the underlying state, by namespace
	freedCapacity bool                           // true if resources were freed on a ready node
}

type nodePort struct{ node, port int }

func newDraft(s State) *draft {
	d := &draft{State: s, jobs: map[string]*api.Job{}, rows: map[api.ID]model.AllocationRow{},
		ports: map[nodePort]bool{}}
	for n, held := range s.Nodes() {
		d.nodes = append(d.nodes, n)
		d.held = append(d.held, held)
	}
	d.devices = make([][]int16, len(d.nodes))
	for node, held := range s.DevicesHeld() {
		d.devices[node] = slices.Clone(held)
	}
	return d
}

// fork returns a new draft of the same underlying state with no hypothetical changes applied.
func (d *draft) fork() *draft {
	return &draft{State: d.State, nodes: slices.Clone(d.nodes), held: slices.Clone(d.held),
		devices: slices.Clone(d.devices),
		jobs:    map[string]*api.Job{}, rows: map[api.ID]model.AllocationRow{}, ports: map[nodePort]bool{}}
}

// ordinal returns the position of the node with the given ID and reports whether the node exists.
func (d *draft) ordinal(id string) (int, bool) {
	return slices.BinarySearchFunc(d.nodes, id, func(n *api.Node, id string) int { return cmp.Compare(n.ID, id) })
}

// end marks an instance as ended and frees its resources.
func (d *draft) end(row model.AllocationRow, phase api.Phase) {
	row.Phase = phase
	d.release(row, d.State.Ports(row.ID), d.State.Claims(row.ID))
}

// release records a terminated instance and frees its resources, ports and devices.
func (d *draft) release(row model.AllocationRow, ports []api.PortBinding, claims []api.DeviceClaim) {
	d.rows[row.ID] = row
	d.chargeQuota(row.Job, row.Held, -1)
	node := row.NodeOrdinal
	if node < 0 {
		return
	}
	d.freedCapacity = d.freedCapacity || d.nodes[node].Ready()
	d.held[node] = d.held[node].Sub(row.Held)
	d.claim(node, ports, claims, -1)
}

// claim marks the given ports and devices on the node as used or free. Pass 1 to claim them and -1 to release them.
func (d *draft) claim(node int, ports []api.PortBinding, claims []api.DeviceClaim, by int16) {
	for _, p := range ports {
		for port := range p.HostPorts() {
			d.ports[nodePort{node, port}] = by > 0
		}
	}
	if len(claims) == 0 {
		return
	}
	// Copy the slice before modifying it, because other drafts may share it.
	d.devices[node] = slices.Clone(d.devices[node])
	place := 0
	for _, g := range d.nodes[node].Devices {
		for _, id := range g.IDs {
			for _, c := range claims {
				if c.ID == id && place < len(d.devices[node]) {
					d.devices[node][place] += by * int16(c.Share)
				}
			}
			place++
		}
	}
}

// chargeQuota adds an instance to its namespace's usage (by = 1) or removes it (by = -1).
func (d *draft) chargeQuota(job string, held api.Resources, by int64) {
	namespace := api.RootNamespaceOf(job)
	if q := d.State.Quota(namespace); !q.Limited() {
		return
	}
	if d.usage == nil {
		d.usage = map[api.Root]api.QuotaUsage{}
	}
	d.usage[namespace] = d.usage[namespace].AddInstances(by, held)
}

// Quota implements scheduler.State.
func (d *draft) Quota(namespace api.Root) api.QuotaStatus {
	q := d.State.Quota(namespace)
	q.Used = q.Used.Add(d.usage[namespace])
	return q
}

// Job implements scheduler.State.
func (d *draft) Job(name string) *api.Job {
	if j, assumed := d.jobs[name]; assumed {
		return j
	}
	return d.State.Job(name)
}

// JobVersion implements scheduler.State.
func (d *draft) JobVersion(name string, version uint64) *api.Job {
	if j := d.jobs[name]; j != nil && j.Version == version {
		return j
	}
	return d.State.JobVersion(name, version)
}

// Nodes implements scheduler.State.
func (d *draft) Nodes() iter.Seq2[*api.Node, api.Resources] {
	return func(yield func(*api.Node, api.Resources) bool) {
		for i, n := range d.nodes {
			if !yield(n, d.held[i]) {
				return
			}
		}
	}
}

// DevicesHeld implements scheduler.State.
func (d *draft) DevicesHeld() iter.Seq2[int, []int16] {
	return func(yield func(int, []int16) bool) {
		for i, held := range d.devices {
			if len(held) > 0 && !yield(i, held) {
				return
			}
		}
	}
}

// VolumesHeld implements scheduler.State.
func (d *draft) VolumesHeld(node int) map[string]api.VolumeUsers {
	held := map[string]api.VolumeUsers{}
	for row := range d.NodeRows(d.nodes[node].ID) {
		d.holdVolumes(held, &row)
	}
	return held
}

// holdVolumes records the instance's volume usage in the given map.
func (d *draft) holdVolumes(held map[string]api.VolumeUsers, row *model.AllocationRow) {
	if !row.Live() {
		return
	}
	j := d.JobVersion(row.Job, row.Version)
	if j == nil || j.Task(row.Task) == nil {
		return
	}
	for _, v := range api.VolumeClaims(j.Task(row.Task).ForSlot(row.Slot).Volumes) {
		hold := held[v.Source]
		hold.Add(v.Access)
		held[v.Source] = hold
	}
}

// WriteLocks implements scheduler.State.
func (d *draft) WriteLocks() []api.WriteLock {
	return slices.DeleteFunc(slices.Clone(d.State.WriteLocks()), func(l api.WriteLock) bool {
		row, changed := d.rows[l.Allocation]
		return changed && !row.Live() && row.Phase != api.PhaseLost
	})
}

// JobRows implements scheduler.State.
func (d *draft) JobRows(job string) iter.Seq[model.AllocationRow] {
	return d.overlay(d.State.JobRows(job))
}

// NodeRows implements scheduler.State. Instances terminated in the draft are still yielded, with their updated status.
func (d *draft) NodeRows(node string) iter.Seq[model.AllocationRow] {
	return d.overlay(d.State.NodeRows(node))
}

func (d *draft) overlay(under iter.Seq[model.AllocationRow]) iter.Seq[model.AllocationRow] {
	if len(d.rows) == 0 {
		return under
	}
	return func(yield func(model.AllocationRow) bool) {
		for row := range under {
			if other, is := d.rows[row.ID]; is {
				row = other
			}
			if !yield(row) {
				return
			}
		}
	}
}

// Completed implements scheduler.State. A completed slot stays completed in a hypothetical job version unless that
// version changes the slot's instance.
func (d *draft) Completed(job, task string, version uint64, slot uint32) bool {
	assumed := d.jobs[job]
	if assumed == nil || assumed.Version != version {
		return d.State.Completed(job, task, version, slot)
	}
	old := d.State.Job(job)
	if old == nil || old.Stopped || assumed.Renews(task, slot, old.Version) {
		return false
	}
	a, b := old.Task(task), assumed.Task(task)
	if a == nil || b == nil {
		return false
	}
	return api.SameLineage(a, b) && d.State.Completed(job, task, old.Version, slot)
}

// Deployment implements scheduler.State. Hypothetical job versions have no deployment.
func (d *draft) Deployment(job string) *model.Deployment {
	if _, assumed := d.jobs[job]; assumed {
		return nil
	}
	return d.State.Deployment(job)
}

// Rebalancing implements scheduler.State. Simulations ignore the current rebalance.
func (d *draft) Rebalancing() *model.Rebalance { return nil }

// PortHeld implements scheduler.State.
func (d *draft) PortHeld(node, port int) bool {
	if held, changed := d.ports[nodePort{node, port}]; changed {
		return held
	}
	return d.State.PortHeld(node, port)
}

// evaluations returns an evaluation for each job, in the given order.
func (d *draft) evaluations(names []string) []*api.Evaluation {
	var out []*api.Evaluation
	for i, name := range names {
		e := &api.Evaluation{ID: api.ID(i + 1), Job: name, Status: api.EvalPending}
		if j := d.Job(name); j != nil {
			e.Priority = j.Priority
		}
		out = append(out, e)
	}
	return out
}

// spread returns the task's placement count for each node, in descending order.
func (d *draft) spread(placements []model.Placement, task string) []api.NodeCount {
	counts := map[int]int{}
	for i := range placements {
		if node, ok := d.ordinal(placements[i].Node); ok && placements[i].Task == task {
			counts[node]++
		}
	}
	return d.counted(counts)
}

// counted pairs each count with its node name and sorts the result by descending count.
func (d *draft) counted(counts map[int]int) []api.NodeCount {
	var out []api.NodeCount
	for _, node := range slices.Sorted(maps.Keys(counts)) {
		// Node names are not unique, so iterate in ordinal order to keep the result deterministic.
		out = append(out, api.NodeCount{Node: d.nodes[node].Name, Count: counts[node]})
	}
	slices.SortStableFunc(out, func(a, b api.NodeCount) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Node, b.Node))
	})
	return out
}

// HoldOn implements scheduler.State. It ignores holds, so that a forecast shows what happens after the hold has ended.
func (d *draft) HoldOn(string) api.Reason { return "" }

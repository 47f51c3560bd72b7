// Package schedtest provides an in-memory cluster state for tests and simulations of the scheduler.
package schedtest

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/internal/model"
)

// World is an in-memory implementation of scheduler.State and scheduler.Cluster. Add nodes, jobs and allocations, call
// the scheduler, apply its plan with Apply, and simulate the nodes with Report. The zero value is an empty world.
// Unlike the real state, World does not validate anything. It is not safe for concurrent use. Callers must not modify
// the values that it yields.
type World struct {
	index   uint64
	lastID  api.ID
	nodes   []*api.Node                      // sorted by ID
	jobs    map[string][]*api.Job            // all versions by job name, with the current version last
	rows    map[string][]model.AllocationRow // by job name; sorted by task, slot and ID
	jobOf   map[api.ID]string
	grants  map[api.ID]grant
	held    map[string]api.Resources // by node ID
	devices map[worldDevice]int16    // used share of each device
	// shares caches the device shares in use on each node, in device order. An entry is invalidated when any of its
	// shares changes.
	shares      map[string][]int16
	ports       map[worldPort]bool
	numPorts    map[string]int // by node
	blocked     map[worldPort]bool
	done        map[worldSlot]bool
	reserving   map[string]*api.Evaluation         // by job name
	deployments map[string]*model.Deployment       // by job name
	now         int64                              // Unix nanoseconds
	histories   map[api.ID]model.RescheduleHistory // The stored histories omit the nodes on which instances failed.
	moves       *model.Rebalance
	bindings    []api.VolumeBinding // sorted by slot and task
	started     map[api.ID]int64    // Unix milliseconds
	previewJobs []string            // lets Previews avoid a search of all jobs for every placement
}

type worldPort struct {
	node string
	port int
}

type worldDevice struct{ node, id string }

type worldSlot struct {
	job, task string
	version   uint64
	slot      uint32
}

// grant holds the ports and devices assigned to an allocation.
type grant struct {
	ports   []api.PortBinding
	devices []api.DeviceClaim
}

// set stores value under key in *m, allocating the map if it is nil.
func set[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// PutNode adds a node, or replaces the node with the same ID.
func (w *World) PutNode(n *api.Node) {
	w.index++
	delete(w.shares, n.ID)
	i, found := w.ordinal(n.ID)
	if found {
		w.nodes[i] = n
		return
	}
	w.nodes = slices.Insert(w.nodes, i, n)
}

// RemoveNode removes a node but keeps its allocations.
func (w *World) RemoveNode(id string) {
	if i, found := w.ordinal(id); found {
		w.index++
		w.nodes = slices.Delete(w.nodes, i, i+1)
	}
}

func (w *World) ordinal(id string) (int, bool) {
	return slices.BinarySearchFunc(w.nodes, id, func(n *api.Node, id string) int { return cmp.Compare(n.ID, id) })
}

// PutJob adds a job version and makes it current, replacing any existing version with the same number.
func (w *World) PutJob(j *api.Job) {
	if j.IsPreview() && w.jobs[j.Name] == nil {
		w.previewJobs = append(w.previewJobs, j.Name)
	}
	w.index++
	versions := slices.DeleteFunc(slices.Clone(w.jobs[j.Name]), func(o *api.Job) bool { return o.Version == j.Version })
	set(&w.jobs, j.Name, append(versions, j))
}

// RemoveJob removes all versions of a job but keeps its allocations.
func (w *World) RemoveJob(name string) {
	w.previewJobs = slices.DeleteFunc(w.previewJobs, func(other string) bool { return other == name })
	w.index++
	delete(w.jobs, name)
}

// PutAllocation adds or replaces an allocation, along with its ports and devices, and returns its ID. If row.ID is
// zero, the next available ID is assigned.
func (w *World) PutAllocation(row model.AllocationRow, ports []api.PortBinding, devices ...api.DeviceClaim) api.ID {
	return w.put(row, grant{ports, devices})
}

func (w *World) put(row model.AllocationRow, g grant) api.ID {
	w.index++
	if row.ID == 0 {
		row.ID = w.lastID + 1
		row.CreateIndex = w.index
		row.CreatedAt = cmp.Or(row.CreatedAt, w.now)
	}
	row.ModifyIndex = w.index
	w.lastID = max(w.lastID, row.ID)
	if old, _, ok := w.Allocation(row.ID); ok {
		w.hold(&old, -1, false)
		rows := w.rows[old.Job]
		w.rows[old.Job] = slices.DeleteFunc(rows, func(r model.AllocationRow) bool { return r.ID == old.ID })
	}
	rows := w.rows[row.Job]
	i, _ := slices.BinarySearchFunc(rows, row, func(a, b model.AllocationRow) int {
		return cmp.Or(cmp.Compare(a.Task, b.Task), cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.ID, b.ID))
	})
	set(&w.rows, row.Job, slices.Insert(rows, i, row))
	set(&w.jobOf, row.ID, row.Job)
	w.remember(&row)
	set(&w.grants, row.ID, g)
	w.hold(&row, 1, true)
	return row.ID
}

// Pass advances the clock by d.
func (w *World) Pass(d time.Duration) { w.now += int64(d) }

// Now returns the current time in Unix nanoseconds. The clock starts at zero and advances only when Pass is called.
func (w *World) Now() int64 { return w.now }

// remember records when an allocation was placed, started and ended.
func (w *World) remember(row *model.AllocationRow) {
	if row.Phase == api.PhaseRunning && w.started[row.ID] == 0 {
		set(&w.started, row.ID, w.now/int64(time.Millisecond)+1)
	}
	past, known := w.histories[row.ID]
	if !known {
		past.PlacedAt = w.now
	}
	if past.EndedAt == 0 && !row.Live() {
		past.EndedAt = w.now
	}
	set(&w.histories, row.ID, past)
}

// RescheduleHistory implements State.
func (w *World) RescheduleHistory(id api.ID) model.RescheduleHistory {
	past := w.histories[id]
	last, _, _ := w.Allocation(id)
	for _, row := range slices.Backward(w.rows[last.Job]) {
		sameSlot := row.Task == last.Task && row.Slot == last.Slot
		if !sameSlot || row.Version != last.Version {
			continue
		}
		failed := row.Desired == api.DesiredRun && row.Phase == api.PhaseFailed
		if !failed || !row.Failure.AvoidsNode() {
			continue
		}
		if !slices.Contains(past.FailedNodes, row.Node) {
			past.FailedNodes = append(past.FailedNodes, row.Node)
		}
	}
	for _, row := range slices.Backward(w.rows[last.Job]) {
		if row.Task != last.Task || row.Slot != last.Slot || row.ID > id {
			continue
		}
		if row.Version != last.Version || row.Failure != model.FailureImageDenied {
			break
		}
		past.DeniedNodes = append(past.DeniedNodes, row.Node)
	}
	return past
}

// hold adds a live allocation's resources and devices to its node's usage, or subtracts them if sign is -1. The ports
// flag determines whether the allocation's ports are marked as in use or free.
func (w *World) hold(row *model.AllocationRow, sign int64, ports bool) {
	if !row.Live() {
		return
	}
	h := row.Held
	set(&w.held, row.Node, w.held[row.Node].Add(api.Resources{CPU: sign * h.CPU, Memory: sign * h.Memory,
		Disk: sign * h.Disk}))
	g := w.grants[row.ID]
	for _, p := range g.ports {
		for port := range p.HostPorts() {
			if held := w.ports[worldPort{row.Node, port}]; ports && !held {
				set(&w.numPorts, row.Node, w.numPorts[row.Node]+1)
			} else if held && !ports {
				w.numPorts[row.Node]--
			}
			set(&w.ports, worldPort{row.Node, port}, ports)
		}
	}
	if len(g.devices) > 0 {
		delete(w.shares, row.Node)
	}
	for _, c := range g.devices {
		key := worldDevice{row.Node, c.ID}
		set(&w.devices, key, w.devices[key]+int16(sign)*int16(c.Share))
	}
}

// Allocation returns an allocation and its ports.
func (w *World) Allocation(id api.ID) (row model.AllocationRow, ports []api.PortBinding, ok bool) {
	for _, r := range w.rows[w.jobOf[id]] {
		if r.ID == id {
			return r, w.grants[id].ports, true
		}
	}
	return model.AllocationRow{}, nil, false
}

// Claims returns the devices assigned to the given allocation.
func (w *World) Claims(id api.ID) []api.DeviceClaim { return w.grants[id].devices }

// Allocations yields all allocations for the given job, sorted by task, slot and ID.
func (w *World) Allocations(job string) iter.Seq[model.AllocationRow] {
	return slices.Values(w.rows[job])
}

// Report simulates a node reporting an allocation's phase. Running instances are healthy unless overridden with
// SetHealth. If a batch instance completes without being told to stop, its slot is marked completed.
func (w *World) Report(id api.ID, phase api.Phase, failure model.Failure) {
	row, _, ok := w.Allocation(id)
	if !ok || row.Phase.Terminal() {
		return
	}
	row.Phase, row.Health, row.Failure = phase, model.HealthOf(phase, api.HealthHealthy), failure
	w.put(row, w.grants[id])
	if phase != api.PhaseComplete || row.Desired != api.DesiredRun {
		return
	}
	if j := w.Job(row.Job); j != nil && j.Type.Completes() {
		set(&w.done, worldSlot{row.Job, row.Task, row.Version, row.Slot}, true)
	}
}

// StartedAt implements State.
func (w *World) StartedAt(id api.ID) int64 { return w.started[id] }

// stop marks an allocation as stopping. If its node is down, the allocation is marked as lost.
func (w *World) stop(id api.ID) {
	w.change(id, func(row *model.AllocationRow) {
		row.Desired = api.DesiredStop
		at, found := w.ordinal(row.Node)
		nodeDown := found && w.nodes[at].Status == api.NodeDown
		if nodeDown && row.Live() {
			row.Phase, row.Health = api.PhaseLost, api.HealthUnknown
		}
	})
}

// SetHealth simulates a node reporting the health status of a running allocation.
func (w *World) SetHealth(id api.ID, h api.HealthStatus) {
	w.change(id, func(row *model.AllocationRow) { row.Health = model.HealthOf(row.Phase, h) })
}

// TakePort marks a host port as used by a program outside Cube.
func (w *World) TakePort(node string, port int) {
	w.index++
	set(&w.blocked, worldPort{node, port}, true)
}

// Apply applies a plan to the state.
func (w *World) Apply(p *model.Plan) {
	for i := range p.Jobs {
		j := &p.Jobs[i]
		for _, s := range j.Stops {
			w.stop(s.Allocation)
		}
		delete(w.reserving, j.Job)
		if len(j.Reservations) > 0 {
			set(&w.reserving, j.Job, &api.Evaluation{ID: j.Evaluation, Job: j.Job, Priority: w.Job(j.Job).Priority,
				Reservations: j.Reservations})
		}
		for _, p := range j.Preemptions {
			w.stop(p.Allocation)
		}
		for _, id := range j.InPlace {
			w.change(id, func(row *model.AllocationRow) { row.Version = w.Job(j.Job).Version })
		}
		for _, p := range j.Placements {
			id := w.put(model.AllocationRow{Job: j.Job, Task: p.Task, Slot: p.Slot, Version: p.Version, Node: p.Node,
				Replaces: p.Replaces, Evaluation: j.Evaluation, Held: p.Held, CreatedAt: w.now},
				grant{p.Ports, p.Devices})
			w.bind(w.JobVersion(j.Job, p.Version), &p)
			past := w.histories[id]
			past.Tracker = p.Tracker
			set(&w.histories, id, past)
		}
	}
}

func (w *World) change(id api.ID, f func(*model.AllocationRow)) {
	if row, _, ok := w.Allocation(id); ok {
		f(&row)
		w.put(row, w.grants[id])
	}
}

// Index implements State. The index increases with every change.
func (w *World) Index() uint64 { return w.index }

// Job implements State.
func (w *World) Job(name string) *api.Job {
	if versions := w.jobs[name]; len(versions) > 0 {
		return versions[len(versions)-1]
	}
	return nil
}

// Jobs implements Cluster.
func (w *World) Jobs() iter.Seq[*api.Job] {
	return func(yield func(*api.Job) bool) {
		for _, name := range slices.Sorted(maps.Keys(w.jobs)) {
			if !yield(w.Job(name)) {
				return
			}
		}
	}
}

// StableVersion implements State.
func (w *World) StableVersion(name string) (latest *api.Job) {
	for _, j := range w.jobs[name] {
		if j.Stable && (latest == nil || j.Version > latest.Version) {
			latest = j
		}
	}
	return latest
}

// JobVersion implements State.
func (w *World) JobVersion(name string, version uint64) *api.Job {
	for _, j := range w.jobs[name] {
		if j.Version == version {
			return j
		}
	}
	return nil
}

// Nodes implements State.
func (w *World) Nodes() iter.Seq2[*api.Node, api.Resources] {
	return func(yield func(*api.Node, api.Resources) bool) {
		for _, n := range w.nodes {
			if !yield(n, w.held[n.ID]) {
				return
			}
		}
	}
}

// DevicesHeld implements State.
func (w *World) DevicesHeld() iter.Seq2[int, []int16] {
	return func(yield func(int, []int16) bool) {
		for i, n := range w.nodes {
			if len(n.Devices) == 0 {
				continue
			}
			shares, known := w.shares[n.ID]
			if !known {
				for _, g := range n.Devices {
					for _, id := range g.IDs {
						shares = append(shares, w.devices[worldDevice{n.ID, id}])
					}
				}
				set(&w.shares, n.ID, shares)
			}
			if len(shares) > 0 && !yield(i, shares) {
				return
			}
		}
	}
}

// VolumesHeld implements State.
func (w *World) VolumesHeld(node int) map[string]api.VolumeUsers {
	held := map[string]api.VolumeUsers{}
	for _, rows := range w.rows {
		for i := range rows {
			if rows[i].Node != w.nodes[node].ID || !rows[i].Live() {
				continue
			}
			if j := w.JobVersion(rows[i].Job, rows[i].Version); j != nil && j.Task(rows[i].Task) != nil {
				for _, v := range api.VolumeClaims(j.Task(rows[i].Task).ForSlot(rows[i].Slot).Volumes) {
					hold := held[v.Source]
					hold.Add(v.Access)
					held[v.Source] = hold
				}
			}
		}
	}
	return held
}

// JobRows implements State.
func (w *World) JobRows(job string) iter.Seq[model.AllocationRow] {
	return func(yield func(model.AllocationRow) bool) {
		rows := w.rows[job]
		for i, row := range rows {
			newest := i+1 == len(rows) || rows[i+1].Task != row.Task || rows[i+1].Slot != row.Slot
			if !newest && !row.Live() {
				continue
			}
			row.NodeOrdinal = -1
			if at, found := w.ordinal(row.Node); found {
				row.NodeOrdinal, row.Disconnected = at, row.Live() && w.nodes[at].Disconnected()
			}
			if !yield(row) {
				return
			}
		}
	}
}

// NodeRows implements State.
func (w *World) NodeRows(node string) iter.Seq[model.AllocationRow] {
	return func(yield func(model.AllocationRow) bool) {
		for _, job := range slices.Sorted(maps.Keys(w.rows)) {
			for _, row := range w.rows[job] {
				if row.Node == node && !yield(row) {
					return
				}
			}
		}
	}
}

// WithReservations implements State.
func (w *World) WithReservations() iter.Seq[*api.Evaluation] {
	return slices.Values(slices.SortedFunc(maps.Values(w.reserving), func(a, b *api.Evaluation) int {
		return cmp.Or(cmp.Compare(b.Priority, a.Priority), cmp.Compare(a.ID, b.ID))
	}))
}

// Previews implements State. It only fills in the namespaces.
func (w *World) Previews() (all []api.Preview) {
	for _, name := range w.previewJobs {
		all = append(all, api.Preview{Namespace: api.NamespaceOf(name)})
	}
	return all
}

// PutRebalance sets the current rebalance, or removes it if r is nil.
func (w *World) PutRebalance(r *model.Rebalance) {
	w.index++
	w.moves = r
}

// Rebalancing implements State.
func (w *World) Rebalancing() *model.Rebalance { return w.moves }

// Completed implements State. A completed slot stays completed across restart-only job versions. Any other new version
// causes the slot to run again.
func (w *World) Completed(job, task string, version uint64, slot uint32) bool {
	for !w.done[worldSlot{job, task, version, slot}] {
		if j := w.JobVersion(job, version); j == nil || !j.IsRestart() {
			return false
		}
		version--
	}
	return true
}

// PutDeployment sets the deployment for a job's current version.
func (w *World) PutDeployment(d *model.Deployment) {
	w.index++
	set(&w.deployments, d.Job, d)
}

// Deployment implements State.
func (w *World) Deployment(job string) *model.Deployment {
	if d, j := w.deployments[job], w.Job(job); d != nil && j != nil && j.Version == d.Version {
		return d
	}
	return nil
}

// PortHeld implements State.
func (w *World) PortHeld(node int, port int) bool { return w.ports[worldPort{w.nodes[node].ID, port}] }

// NumPortsHeld implements State.
func (w *World) NumPortsHeld(node int) int { return w.numPorts[w.nodes[node].ID] }

// Quarantine implements State.
func (w *World) Quarantine(node int, port int) time.Duration {
	if w.blocked[worldPort{w.nodes[node].ID, port}] {
		return 5 * time.Second
	}
	return 0
}

// ServesRoutes implements scheduler.State.
func (w *World) ServesRoutes(except ...string) bool {
	for j := range w.Jobs() {
		if !j.Stopped && j.HasRoutes() && !slices.Contains(except, j.Name) {
			return true
		}
	}
	return false
}

// PortHolder always returns "", because TakePort only simulates programs outside Cube.
func (w *World) PortHolder(int, int) api.Reason { return "" }

// Quota implements scheduler.State. A World has no quotas.
func (w *World) Quota(api.Root) api.QuotaStatus { return api.QuotaStatus{} }

// OneOffs implements scheduler.State. Only the state machine launches one-off jobs.
func (w *World) OneOffs(string) []model.OneOffRun { return nil }

// AwaitsSwitchover implements scheduler.State.
func (w *World) AwaitsSwitchover(api.ID) bool { return false }

// bind binds p's slot to the volumes that its task writes to.
func (w *World) bind(job *api.Job, p *model.Placement) {
	for _, r := range job.BoundClaims(job.Task(p.Task).ForSlot(p.Slot)) {
		i, _ := w.ordinal(p.Node)
		n := w.nodes[i]
		b := api.VolumeBinding{Job: job.VolumeOwner(), Task: p.Task, Slot: p.Slot, Volume: r.Source, NodeID: n.ID,
			NodeName: n.Name, Label: r.Label(job), State: api.CopyCurrent}
		if n.Volume(r.Source) == nil {
			b.State = api.CopyPending
		}
		at, found := slices.BinarySearchFunc(w.bindings, b, func(a, b api.VolumeBinding) int {
			return cmp.Or(cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.Task, b.Task), cmp.Compare(a.Job, b.Job),
				cmp.Compare(a.Volume, b.Volume))
		})
		if !found {
			w.bindings = slices.Insert(w.bindings, at, b)
		}
	}
}

// VolumeBindings implements State.
func (w *World) VolumeBindings(owner, volume string) iter.Seq[api.VolumeBinding] {
	return slices.Values(slices.DeleteFunc(slices.Clone(w.bindings), func(b api.VolumeBinding) bool {
		otherVolume := volume != "" && b.Volume != volume
		return b.Job != owner || otherVolume
	}))
}

// HostBindings implements State. The tasks of a World have no host paths.
func (w *World) HostBindings(*api.Job, *api.Task, uint32) []api.HostBinding { return nil }

// WriteLocks implements State. In a World, a lost writer keeps its lock forever.
func (w *World) WriteLocks() (locks []api.WriteLock) {
	for _, rows := range w.rows {
		for _, row := range rows {
			j := w.JobVersion(row.Job, row.Version)
			mayWrite := row.Live() || row.Phase == api.PhaseLost
			if j == nil || !mayWrite {
				continue
			}
			i, _ := w.ordinal(row.Node)
			for _, directory := range j.Task(row.Task).LockedDirectories() {
				locks = append(locks, api.WriteLock{Directory: directory, Allocation: row.ID, Job: row.Job,
					NodeID: row.Node, NodeName: w.nodes[i].Name})
			}
		}
	}
	return locks
}

// OwnVolume implements State.
func (w *World) OwnVolume(name string) api.Volume {
	for _, b := range w.bindings {
		if b.Volume == name && b.Label.Kind == api.VolumeOwn {
			return api.Volume{ID: name, Name: name, VolumeLabel: b.Label,
				Copies: []api.Copy{{NodeID: b.NodeID, NodeName: b.NodeName, State: b.State}}}
		}
	}
	return api.Volume{}
}

// VolumeBindingsOn implements State.
func (w *World) VolumeBindingsOn(node, volume string) []api.VolumeBinding {
	return slices.DeleteFunc(slices.Clone(w.bindings), func(b api.VolumeBinding) bool {
		return b.NodeID != node || b.Volume != volume
	})
}

// VolumeData implements scheduler.State. A World has no backups.
func (w *World) VolumeData(node, volume string) api.VolumeData {
	return api.VolumeData{NodeID: node, Volume: volume}
}

// LostNode implements scheduler.State. The nodes of a World are known by their names.
func (w *World) LostNode(string) string { return "" }

// HoldOn implements scheduler.State. A World is never restored.
func (w *World) HoldOn(string) api.Reason { return "" }

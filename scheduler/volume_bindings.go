package scheduler

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/api/reason"
)

// Once a slot has written to a volume, it is bound to the node that holds the data; see api.VolumeBinding. This is the
// only placement requirement that varies among a task's slots. Always use forSlot when selecting a node for a specific
// slot.

// bindings holds a task's volume bindings.
type bindings struct {
	bySlot map[uint32][]api.VolumeBinding // excludes the job's own volumes; never iterated
	// taken records the single-writer volumes that are already bound to a slot, keyed by node ID.
	taken map[string]string
	// foreign records the volumes that belong to other jobs, keyed by node ID.
	foreign map[string]foreignVolume
	// requests caches the results of forSlot. Slots that are bound to the same nodes share a request.
	requests map[string]*request
	// unclaimed holds the volumes that unbound slots must use before any other.
	unclaimed []*unclaimedVolumes
	// claims holds the task's volume requests that bind a slot to a node.
	claims []api.VolumeRequest
	// siblings counts the slots whose volumes are on each node, by node ID. It is nil unless the task has several
	// slots, and each has a volume of its own.
	siblings map[string]int
	// hostPaths is set if the task has host paths that bind a slot to a node.
	hostPaths bool
}

// loadBindings loads the task's volume bindings.
func (r *request) loadBindings() {
	r.bound.hostPaths = len(r.job.BoundHostPaths(r.task, nil)) > 0
	r.bound.claims = r.job.BoundClaims(r.task)
	for _, claim := range r.bound.claims {
		r.bound.requests = map[string]*request{} // The slots' requests must share this map. See claimVolumes.
		if !claim.Own() {
			r.loadDirectories(claim)
			r.loadForeignVolumes(claim.Source)
		}
	}
	if r.task.Count > 1 && slices.ContainsFunc(r.bound.claims, api.VolumeRequest.ForEachSlot) {
		r.bound.siblings = map[string]int{}
		for slot := range uint32(r.task.Count) {
			if bound := r.bindingsOfSlot(slot); len(bound) > 0 {
				r.bound.siblings[bound[0].NodeID]++
			}
		}
	}
}

// loadDirectories finds out whose data is in the directories that nodes offer under one name.
func (r *request) loadDirectories(claim api.VolumeRequest) {
	volume := claim.Source
	singleWriter := claim.Access == api.AccessSingleWriter
	rest := slices.Collect(r.view.state.VolumeBindings(r.job.VolumeOwner(), volume))
	for len(rest) > 0 { // Each iteration takes the bindings of one slot.
		end := 1
		for end < len(rest) && rest[end].Slot == rest[0].Slot {
			end++
		}
		if b, ok := r.job.BindingOf(r.task.Name, rest[:end]); ok {
			set(&r.bound.bySlot, b.Slot, append(r.bound.bySlot[b.Slot], b))
			if singleWriter {
				set(&r.bound.taken, b.NodeID, volume)
			}
		}
		rest = rest[end:]
	}
	if singleWriter && !r.job.Type.Completes() {
		r.loadOtherTasksVolumes(volume)
	}
	r.bound.unclaimed = append(r.bound.unclaimed, r.findUnclaimed(claim))
}

// bindingsOfSlot returns the volumes that keep a slot on a node, including those that this batch has placed.
func (r *request) bindingsOfSlot(slot uint32) []api.VolumeBinding {
	bound := slices.Clone(r.bound.bySlot[slot])
	for _, claim := range r.job.BoundClaims(r.task.ForSlot(slot)) {
		if !claim.Own() {
			continue
		}
		if b, ok := r.view.locate(claim.Source); ok {
			bound = append(bound, b)
		}
	}
	return bound
}

// locate returns where one of the jobs' own volumes is, or where this batch has decided to create it.
func (v *view) locate(name string) (api.VolumeBinding, bool) {
	volume := v.state.OwnVolume(name)
	if b, ok := volume.Locate(api.VolumeBinding{}); ok {
		return b, true
	}
	node, ok := v.volumeHomes[name]
	if !ok {
		return api.VolumeBinding{}, false
	}
	n := v.nodes[node]
	return api.VolumeBinding{Volume: name, NodeID: n.ID, NodeName: n.Name, State: api.CopyPending}, true
}

// linkedBindings is for a slot whose volumes are all new. It returns a volume that they must be created beside, or
// none. Otherwise, a third task that mounts both could run nowhere.
func (r *request) linkedBindings(slot uint32) []api.VolumeBinding {
	owner := cmp.Or(r.view.state.Job(r.job.VolumeOwner()), r.job)
	for _, claim := range r.job.BoundClaims(r.task.ForSlot(slot)) {
		if claim.Kind != api.VolumeOwn {
			continue
		}
		for _, name := range owner.LinkedVolumes(claim.Source)[1:] {
			if b, ok := r.view.locate(name); ok {
				return []api.VolumeBinding{b}
			}
		}
	}
	return nil
}

// dataHome returns the node that has another task's volume, if this task's volume should be created there too, or -1.
// The node must have room for all instances that could end up tied to it, and for one more of each during an update.
// Tasks with the same image stay apart, because they may be replicas.
func (r *request) dataHome() int {
	if r.job.Type != api.JobService || len(soleVolumes(r.job, r.task)) == 0 {
		return -1
	}
	home, need := -1, api.Resources{}
	for _, t := range r.job.Tasks {
		volumes := soleVolumes(r.job, t)
		if len(volumes) == 0 {
			continue
		}
		for range t.Count + 1 {
			need = need.Add(t.Reserved())
		}
		if t.Name == r.task.Name {
			continue
		}
		if api.SameImage(t.Image, r.task.Image) && volumes[0].Access == api.AccessSingleWriter {
			return -1
		}
		if b, ok := r.view.locate(volumes[0].Source); ok && home < 0 {
			home = r.view.ordinal(b.NodeID)
		}
	}
	if home < 0 || home >= len(r.view.nodes) || !need.Fits(r.view.free[home]) {
		return -1
	}
	return home
}

// soleVolumes returns the task's own volumes of which there is one for all of its instances.
func soleVolumes(j *api.Job, t *api.Task) []api.VolumeRequest {
	return slices.DeleteFunc(j.BoundClaims(t), func(r api.VolumeRequest) bool {
		return r.Kind != api.VolumeOwn || (r.ForEachSlot() && t.Count > 1)
	})
}

// refusedVolume returns one of a slot's own volumes that it must not start on, or the zero Volume.
func (r *request) refusedVolume(slot uint32) *api.Volume {
	for _, claim := range r.job.BoundClaims(r.task.ForSlot(slot)) {
		if v := r.view.state.OwnVolume(claim.Source); claim.Own() && v.Refuses(r.job) != "" {
			return &v
		}
	}
	return &api.Volume{}
}

// claimVolumes records a placement on the node. It decides where new volumes are created. Once the directories with
// data are taken, the task's remaining slots may start empty.
func (r *request) claimVolumes(node int) {
	n := r.view.nodes[node]
	createsVolume := false
	for _, claim := range r.job.BoundClaims(r.task) {
		if claim.Own() && n.Volume(claim.Source) == nil {
			set(&r.view.volumeHomes, claim.Source, node)
			createsVolume = true
		}
	}
	if createsVolume && r.bound.siblings != nil {
		r.bound.siblings[n.ID]++
	}
	for _, u := range r.bound.unclaimed {
		if i := slices.Index(u.withData, n); i >= 0 {
			u.withData = slices.Delete(u.withData, i, i+1)
			if len(u.withData) == 0 {
				clear(r.bound.requests)
			}
		}
	}
}

// reconnecting reports whether a node and its engine are up. If such a node has not reported its instances yet, it will
// soon be either ready or down.
func reconnecting(n *api.Node) bool { return isUp(n) && !n.EngineDown() }

// isUp reports whether a node exists and is not down. It need not be ready.
func isUp(n *api.Node) bool { return n != nil && n.Status != api.NodeDown }

// loadOtherTasksVolumes keeps the task out of a directory that another task of the job writes to, even while that task
// is restarting.
func (r *request) loadOtherTasksVolumes(volume string) {
	for b := range r.view.state.VolumeBindings(r.job.VolumeOwner(), volume) {
		t := r.job.Task(b.Task)
		otherTask := t != nil && t.Name != r.task.Name
		if otherTask && t.Writes(volume) {
			set(&r.bound.taken, b.NodeID, volume)
		}
	}
}

// forSlot returns the request for the given slot. A bound slot must run on the node that holds its data. Unbound slots
// must not use a single-writer volume that is bound to another slot, even if the volume is idle.
func (r *request) forSlot(slot uint32) *request {
	onHost := r.hostBindings(slot)
	if len(r.bound.claims)+len(onHost) == 0 {
		return r
	}
	own := r.bindingsOfSlot(slot)
	if len(own) == 0 {
		own = r.linkedBindings(slot)
	}
	key := ""
	if r.task.ForSlot(slot) != r.task {
		key = fmt.Sprint(slot)
	}
	for _, b := range own {
		key += " " + b.Volume + "@" + b.NodeID
	}
	for _, b := range onHost {
		key += " " + b.Source + "@" + b.NodeID
	}
	if r.bound.requests[key] == nil {
		q := r.narrowToBindings(slot, own)
		for _, b := range onHost {
			q.requireHostBinding(b)
		}
		set(&r.bound.requests, key, q)
	}
	return r.bound.requests[key]
}

// narrowToBindings returns a copy of r with an additional filter that enforces the given bindings.
func (r *request) narrowToBindings(slot uint32, own []api.VolumeBinding) *request {
	nodes := r.view.nodes
	allowed := newBitmap(len(nodes))
	if len(own) == 0 {
		for node, n := range nodes {
			allowed.put(node, r.lacksData(own, n) == "")
		}
	} else if node := r.view.ordinal(own[0].NodeID); node < len(nodes) {
		allowed.put(node, r.lacksData(own, nodes[node]) == "")
	}
	seen := func(node int) api.Reason { return r.lacksData(own, nodes[node]) }
	for _, b := range own {
		if id, status := r.replacedNode(b); id != "" {
			why := reason.VolumeOnOldNode.New(b.Volume, b.NodeName, id, string(status))
			seen = func(int) api.Reason { return why }
		}
	}
	if why := r.refusedVolume(slot).Refuses(r.job); why != "" {
		clear(allowed)
		seen = func(int) api.Reason { return why }
	}
	q := *r
	q.narrowed = true
	q.feasible = slices.Clone(r.feasible)
	if task := r.task.ForSlot(slot); task != r.task {
		q.useVolumesOf(task)
	}
	q.feasible.intersect(allowed)
	q.fixed = append([]filter{{
		Filter: api.Filter{Kind: api.FilterVolumeData},
		passes: allowed.has,
		seen:   seen,
	}}, q.fixed...)
	for i := range q.fixed {
		if q.fixed[i].Kind == api.FilterVolume {
			// Don't report the volume as missing on nodes that the slot can't use anyway. That could mislead users into
			// creating an empty volume there.
			q.fixed[i].applies = allowed.has
		}
	}
	return &q
}

// lacksData returns the reason a slot with the given bindings cannot use the volumes on n, or "" if it can.
func (r *request) lacksData(own []api.VolumeBinding, n *api.Node) api.Reason {
	boundTo := func(volume string) bool {
		return slices.ContainsFunc(own, func(b api.VolumeBinding) bool { return b.Volume == volume })
	}
	if volume := r.bound.taken[n.ID]; volume != "" && !boundTo(volume) {
		return reason.VolumeOfOther.New(volume)
	}
	for _, b := range own {
		if why := b.Lacks(n); why != "" {
			return why
		}
		if b.State == api.CopyMissing && b.Label.Kind == api.VolumeOwn { // The node would create it again.
			return reason.VolumeMissing.New(b.Volume)
		}
	}
	if f, ok := r.bound.foreign[n.ID]; ok {
		return reason.VolumeOfJob.New(f.volume, f.owner)
	}
	if len(own) > 0 {
		return ""
	}
	for _, u := range r.bound.unclaimed {
		if why := u.rulesOut(n); why != "" {
			return why
		}
	}
	return ""
}

// replacedNode checks whether the binding's node has been replaced, meaning that it is down or removed and another node
// has the same name. If so, it returns the old node's short ID and status. Otherwise, it returns empty values.
func (r *request) replacedNode(b api.VolumeBinding) (id string, status api.NodeStatus) {
	old := r.view.node(b.NodeID)
	if isUp(old) {
		return "", ""
	}
	if !slices.ContainsFunc(r.view.nodes, func(n *api.Node) bool { return n != old && n.Name == b.NodeName }) {
		return "", ""
	}
	const shortID = 8
	id = b.NodeID[:min(len(b.NodeID), shortID)]
	if old == nil {
		return id, "removed"
	}
	return id, old.Status
}

// lostNode returns what selects a node in the advice for its loss. In a simulation, the state may not have lost it.
func (v *view) lostNode(id, name string) string { return cmp.Or(v.state.LostNode(id), name) }

// explainSlot records in e why the slot cannot be placed, along with advice on resolving any volume problems.
func (r *request) explainSlot(e *api.Explanation, slot uint32) {
	r.forSlot(slot).explain(e)
	e.Note = reason.Join(e.Note, r.dataAdvice(slot))
}

func (r *request) dataAdvice(slot uint32) api.Reason {
	return reason.Join(r.hostPathAdvice(slot), r.volumeAdvice(slot))
}

// volumeAdvice suggests a command to create, move or release the slot's volumes. It returns "" if no command would
// help.
func (r *request) volumeAdvice(slot uint32) api.Reason {
	own := r.bindingsOfSlot(slot)
	name := api.InstanceName(r.job.Name, r.task.Name, slot)
	if v := r.refusedVolume(slot); v.ID != "" {
		return r.refusalAdvice(v)
	}
	var home *api.Node
	var volumes []string
	for _, b := range own {
		n := r.view.node(b.NodeID)
		switch {
		case isUp(n) && slices.Contains(n.MovingVolumes, b.Volume):
			return reason.BoundMoving.New(name, b.Volume)
		case !isUp(n) || b.State == api.CopyMissing:
			return r.lostAdvice(name, b)
		case slices.Contains(n.OutdatedVolumes, b.Volume):
			return reason.BoundOutdated.New(name, b.Volume)
		case home == nil || home == n:
			home = n
			volumes = append(volumes, b.Volume)
		}
	}
	if home == nil {
		return cmp.Or(r.createAdvice(r.view.nodes), r.unclaimedAdvice(), r.ownerAdvice(), r.scaledDownAdvice(),
			r.perInstanceAdvice())
	}
	create := r.createAdvice([]*api.Node{home})
	if len(own) < len(r.task.Volumes) && create != "" {
		return create
	}
	tooFew := r.perInstanceAdvice()
	if len(own) < len(r.bound.claims) && tooFew != "" { // No move would help.
		return tooFew
	}
	if _, ok := r.bound.foreign[home.ID]; ok {
		return r.ownerAdvice()
	}
	return r.moveAdvice(name, volumes, home, own)
}

// moveAdvice suggests how to move the named instance away from the node that has its volumes.
func (r *request) moveAdvice(name string, volumes []string, home *api.Node, own []api.VolumeBinding) api.Reason {
	if len(r.view.nodes) == 1 || home.EngineDown() { // The data can't be moved.
		return ""
	}
	if r.job.Together && r.job.OneOff == nil {
		var advice api.Reason
		for _, b := range own { // A restore may have taken one of them to another node.
			advice = cmp.Or(advice, r.togetherAdvice(r.view.node(b.NodeID)))
		}
		return advice
	}
	for _, other := range own { // Prefer the first volume's node, so that repeated advice doesn't change direction.
		for _, b := range own {
			to := r.view.node(other.NodeID)
			if b.NodeID != to.ID && to.Ready() && to.Volume(b.Volume) == nil {
				return reason.BoundApart.New(name, b.Volume, b.NodeName, to.Name)
			}
		}
	}
	return reason.Bound.New(name, strings.Join(volumes, " "), home.Name)
}

// lostAdvice suggests how the named instance can start again if the data of its binding never comes back.
func (r *request) lostAdvice(name string, b api.VolumeBinding) api.Reason {
	data := r.view.state.VolumeData(b.NodeID, b.Volume)
	good := api.LastGoodBackup(data.Backups)
	toCopy := reason.BoundToCopy
	if good != nil {
		toCopy = reason.BoundToCopyOrBackup
	}
	for _, n := range r.view.nodes {
		if v := n.Volume(b.Volume); v != nil && r.mayHoldData(n, v, b) {
			return toCopy.New(name, b.Volume, b.NodeName, n.Name, fmt.Sprintf("%.8s", v.ID))
		}
	}
	if !isUp(r.view.node(b.NodeID)) {
		return reason.BoundToDead.New(name, b.Volume, b.NodeName, r.view.lostNode(b.NodeID, b.NodeName))
	}
	if good != nil {
		return reason.BoundToBackup.New(name, b.Volume, b.NodeName, strconv.FormatBool(data.Several),
			strconv.FormatBool(good.Dump))
	}
	return reason.BoundToLost.New(name, b.Volume, b.NodeName)
}

// mayHoldData reports whether a node's volume is unused, and likely to hold the data of a binding.
func (r *request) mayHoldData(n *api.Node, v *api.NodeVolume, b api.VolumeBinding) bool {
	if n.Status != api.NodeReady || !v.Namespaces.Allows(r.job.Namespace()) {
		return false
	}
	if v.ID == "" || v.Empty || v.Emptied {
		return false
	}
	if v.State == api.CopyReplaced || slices.Contains(n.MovingVolumes, v.Name) {
		return false
	}
	used := slices.ContainsFunc(r.view.state.VolumeBindingsOn(n.ID, v.Name), func(o api.VolumeBinding) bool {
		return n.ID != b.NodeID || o.Copy == v.ID
	})
	if used {
		return false
	}
	return !v.IsConfigured() || v.Label.Owner == r.job.VolumeOwner() || v.ID == b.Copy || n.Name == b.NodeName
}

// createAdvice suggests a command to create a required volume on one of the candidate nodes if no node has it yet. It
// returns "" if there is nothing to suggest.
func (r *request) createAdvice(candidates []*api.Node) api.Reason {
	namespace := r.job.Namespace()
	node := "<node>"
	if len(candidates) == 1 {
		node = candidates[0].Name
	}
	for _, v := range r.task.Volumes {
		hasVolume := func(n *api.Node) bool {
			return n.Volume(v.Source) != nil && isUp(n) && !n.Volume(v.Source).State.IsSpare()
		}
		if len(candidates) == 0 || v.Kind != api.VolumeOffered {
			continue
		}
		if slices.ContainsFunc(r.view.nodes, hasVolume) {
			continue
		}
		if v.Source != api.OfferedVolume(namespace, v.AsDeclared()) && !v.Reads() {
			// Only a node's configuration can give a volume this name.
			return reason.CreateInstead.New(v.Source, api.QualifiedName(namespace, r.job.OwnVolume(v.AsDeclared())),
				node)
		}
		return reason.CreateVolume.New(api.QualifiedName(namespace, v.Source), node)
	}
	return ""
}

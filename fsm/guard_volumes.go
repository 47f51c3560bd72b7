package fsm

import (
	"slices"

	"cube/api"
)

// This part of the guard protects the data in volumes.

// lose adds a loss of a node's volume, and returns it for further details.
func (c *comparison) lose(kind api.LossKind, node, volume string) *api.Loss {
	l := api.Loss{Kind: kind, Name: volume, Data: c.before.VolumeData(node, volume)}
	if kind == api.LossSecondWriter {
		l.Name = l.Data.NodeName
	}
	c.Losses = append(c.Losses, l)
	return &c.Losses[len(c.Losses)-1]
}

// unboundCopies is like copiesOf for the volumes that a job would use without being bound to them: they were released
// or recovered, or the job runs on every node. A directory of the host only counts for a node's single writer.
func (t *tables) unboundCopies(j *api.Job) (copies [][]api.VolumeBinding) {
	for task, r := range writtenVolumes(j) {
		alone := r.Access == api.AccessSingleWriter && (task.Count <= 1 || j.Type.EveryNode())
		if (!r.Creates() && !alone) || r.Borrowed || len(t.volumes.nodesOf(j.Name, r.Source, false)) > 0 {
			continue
		}
		for _, n := range t.nodesWith(r.Source) {
			if t.volumes.unbound(n.ID, r.Source) && (r.Creates() || n.LacksVolume(j, r) == "") {
				copies = append(copies, []api.VolumeBinding{{Job: j.Name, Task: task.Name, Volume: r.Source,
					NodeID: n.ID, Copy: n.Volume(r.Source).ID, Use: task.UseOf(r.Source)}})
			}
		}
	}
	return copies
}

// mayHoldData reports false only if a binding's volume is known to be empty, and to stay so.
func (t *tables) mayHoldData(b api.VolumeBinding) bool {
	n, ok := t.nodes.get(b.NodeID)
	if !ok || n.node.Status != api.NodeReady || !b.Allows(n.node) {
		return true
	}
	switch v := n.node.Volume(b.Volume); {
	case v != nil && v.System:
		return false
	case v != nil && !v.Empty, v == nil && !b.Pending:
		return true
	}
	// The node takes a few seconds to notice the first file.
	return slices.ContainsFunc(t.liveAllocations(n.handle), func(a allocation) bool {
		return a.phase == api.PhaseRunning && a.health == api.HealthHealthy &&
			slices.ContainsFunc(t.volumesOf(&a), func(r api.VolumeRequest) bool { return r.Source == b.Volume })
	})
}

// splits finds the volumes of which the next version of a service would write to more copies than before.
func (c *comparison) splits(old, next *api.Job) {
	if next.Type != api.JobService {
		return
	}
	for task, r := range writtenVolumes(next) {
		kind, copies, before := api.LossSplit, highestCount(task), 0
		switch {
		case copies < 2:
			continue
		case r.Replicated:
			continue
		case r.Access == api.AccessMultiWriter:
			kind, copies = api.LossScattered, min(copies, c.before.sharedCopies(next, r))
			if !r.Creates() { // It may only be returning from a count of 0.
				before = len(c.before.volumes.nodesOf(next.Name, r.Source, true))
			}
		case !r.Creates() && len(c.before.nodesWith(r.Source)) == 0:
			continue // It is missing.
		default:
			before = len(c.before.volumes.nodesOf(next.Name, r.Source, true))
		}
		for task, o := range writtenVolumes(old) {
			if o.Source == r.Source && o.Access == r.Access {
				before = max(before, highestCount(task))
			}
		}
		if copies > max(1, before) {
			c.Losses = append(c.Losses,
				api.Loss{Kind: kind, Name: r.Source, Data: api.VolumeData{Job: next.Name, Volume: r.Source}})
		}
	}
}

// sharedCopies returns among how many copies the writers of a multi-writer volume may be spread. A directory that the
// configurations of several nodes offer, such as one for logs, may be meant to be separate on each. The user is asked
// about that once, and not again for each further instance.
func (t *tables) sharedCopies(j *api.Job, r *api.VolumeRequest) int {
	if bound := t.volumes.nodesOf(j.Name, r.Source, false); r.Creates() && len(bound) > 0 {
		return len(bound)
	}
	nodes := t.nodesWith(r.Source)
	if slices.ContainsFunc(nodes, func(n *api.Node) bool { return n.Volume(r.Source).Made == nil }) {
		return min(len(nodes), 2)
	}
	return len(nodes)
}

// newMounts judges the volumes that a job begins to write to. Their data may come from another job.
func (c *comparison) newMounts(old, next *api.Job) {
	known := map[string]bool{}
	for _, r := range writtenVolumes(old) {
		known[r.Source] = true
		c.endedLogs(r, next)
	}
	for _, r := range writtenVolumes(next) {
		if !known[r.Source] && !r.Borrowed && !next.Type.EveryNode() &&
			len(c.before.volumes.nodesOf(next.Name, r.Source, false)) == 0 {
			c.adoption(next, r)
		}
	}
}

// endedLogs finds the continuous backups that have worked, and that a job would turn into ordinary ones.
func (c *comparison) endedLogs(old *api.VolumeRequest, next *api.Job) {
	if old.Backup == nil || old.Backup.Continuous == "" {
		return
	}
	for _, r := range writtenVolumes(next) {
		if r.Source != old.Source || r.Backup == nil || r.Backup.Continuous != "" {
			continue
		}
		for _, node := range c.before.volumes.nodesOf(next.Name, r.Source, false) {
			current, _ := c.before.currentCopy(node, r.Source)
			row, _ := c.before.backedUp(current)
			if slices.ContainsFunc(row.Stores, func(s VolumeStore) bool { return s.Log.Slot }) {
				c.lose(api.LossContinuous, node, r.Source)
			}
		}
	}
}

// adoption finds the backups that end when a job takes over a released volume, and the data that the job left behind
// when it still ran on every node.
func (c *comparison) adoption(j *api.Job, r *api.VolumeRequest) {
	backedUp := j.BacksUp(r.Source)
	for _, n := range c.before.nodesWith(r.Source) {
		row, _ := c.before.backedUp(CopyOf(n.ID, n.Volume(r.Source)))
		if row.Wanted && !backedUp && c.before.volumes.unbound(n.ID, r.Source) &&
			n.Volume(r.Source).Namespaces.Allows(j.Namespace()) {
			c.lose(api.LossBackups, n.ID, r.Source)
		}
	}
	earlier := (&api.Job{Name: j.Name, Type: api.JobSystem}).OwnVolume(api.PlainVolumeName(r.Source))
	for _, n := range c.before.nodesWith(earlier) {
		if !n.Volume(earlier).Empty {
			c.lose(api.LossRetyped, n.ID, earlier).Data.Job = j.Name
		}
	}
}

// highestCount includes what the autoscaler may choose, because nobody could consent then.
func highestCount(t *api.Task) int {
	if t.Scale == nil {
		return t.Count
	}
	_, highest := t.Scale.Bounds()
	return max(highest, t.Count)
}

// releases finds the bindings that have ended. That is harmless if the next instance can only get the same data.
func (c *comparison) releases() {
	var last VolumeKey
	c.before.volumes.byNode.Scan(func(b api.VolumeBinding) bool {
		k := VolumeKey{b.NodeID, b.Volume}
		if _, stays := c.after.volumes.bySlot.Get(b); stays || k == last {
			return true
		}
		last = k
		if c.before.mayHoldData(b) && (!c.before.intact(b) || c.before.hasRival(b)) {
			c.lose(api.LossReleased, b.NodeID, b.Volume)
		}
		if !c.before.controls(b.NodeID) {
			c.lose(api.LossSecondWriter, b.NodeID, b.Volume)
		}
		return true
	})
}

// hasRival reports whether another node has data that an unbound slot could take in place of the binding's, or whether
// another slot could take the binding's.
func (t *tables) hasRival(b api.VolumeBinding) bool {
	if t.VolumeData(b.NodeID, b.Volume).Several {
		return true
	}
	return slices.ContainsFunc(t.nodesWith(b.Volume), func(n *api.Node) bool {
		return n.ID != b.NodeID && !n.Volume(b.Volume).Empty && t.volumes.unbound(n.ID, b.Volume)
	})
}

// restores finds the data whose place a new restore would take.
func (c *comparison) restores() {
	for _, m := range c.after.volumes.moves {
		if m.Backup == nil || c.before.volumes.move(m.ID) != nil {
			continue
		}
		name := m.Volume.Name
		c.strays(m)
		for _, node := range slices.Compact([]string{m.From, m.To}) {
			if node == "" || (node == m.To && m.Backup.Source == api.FromVolume) {
				continue
			}
			away := node != m.To && (m.Backup.Off || !c.before.controls(node))
			if away || c.before.checkNoLiveData(node, name) != nil {
				l := c.lose(api.LossReplaced, node, name)
				l.Since, l.Permanent, l.Data.Lost = m.Backup.Time, m.Backup.NoUndo, away
			}
			if away {
				c.lose(api.LossSecondWriter, node, name)
			}
		}
	}
}

// strays finds a job's data that no slot is bound to, and that a restore would pass over. It may be the newest: it was
// released, or the servers were rebuilt from an older snapshot.
func (c *comparison) strays(m *api.VolumeMove) {
	name := m.Volume.Name
	if api.IsEveryNodeVolume(name) {
		return
	}
	for _, n := range c.before.nodesWith(name) {
		if row, _ := c.before.backedUp(CopyOf(n.ID, n.Volume(name))); !api.HasOwnerInName(name) && !row.Wanted {
			continue // Nothing says that this directory of a host has the job's data.
		}
		if n.ID != m.From && n.ID != m.To && !n.Volume(name).Empty && c.before.volumes.unbound(n.ID, name) {
			l := c.lose(api.LossReplaced, n.ID, name)
			l.Since, l.Data.Lost = m.Backup.Time, !c.before.controls(n.ID)
		}
	}
}

// removal finds the data that leaves with a node. A replaced copy on a lost node was given up when it was replaced.
func (c *comparison) removal(n *api.Node) {
	for _, v := range n.Volumes {
		bound := c.before.volumes.on(n.ID, v.Name)
		switch {
		case n.Status != api.NodeReady && slices.Contains(n.ReplacedVolumes, v.Name):
		case len(bound) > 0 && c.before.mayHoldData(bound[0]),
			!v.Empty && (v.Made != nil || c.before.awaited(n, v)):
			c.lose(api.LossNodeRemoved, n.ID, v.Name)
		}
	}
	for _, trashed := range n.Trash {
		if trashed.Until.UnixNano() > c.before.now && !c.before.trashedElsewhere(n, trashed.ID) {
			l := c.lose(api.LossTrash, n.ID, trashed.Volume)
			l.Trashed = trashed.ID
			l.Data.Size = trashed.Size
		}
	}
}

// trashedElsewhere reports whether a working node has the same copy, as when the machine of n has rejoined.
func (t *tables) trashedElsewhere(n *api.Node, id string) bool {
	return slices.ContainsFunc(t.nodes.rows.Items(), func(o nodeRow) bool {
		return o.id != n.ID && o.node.Status != api.NodeDown &&
			slices.ContainsFunc(o.node.Trash, func(c api.TrashedCopy) bool { return c.ID == id })
	})
}

// awaited reports whether a job that is bound to no copy of a volume would use this one.
func (t *tables) awaited(n *api.Node, v api.NodeVolume) bool {
	for _, j := range t.jobs.all() {
		for _, bound := range t.unboundCopies(j.current()) {
			if bound[0].NodeID == n.ID && bound[0].Volume == v.Name {
				return true
			}
		}
	}
	return false
}

// deletion judges the one change that happens on a node before the state shows it.
func (c *comparison) deletion(d *DeleteVolume) {
	n, _ := c.before.nodes.get(d.Node)
	v := n.node.Volume(d.Volume)
	if d.Trashed == "" && !d.NoUndo && v != nil && v.Empty &&
		!slices.ContainsFunc(c.before.volumes.on(d.Node, d.Volume), c.before.mayHoldData) {
		return
	}
	l := c.lose(api.LossDeleted, d.Node, d.Volume)
	l.Permanent, l.Data.Lost = d.NoUndo || d.Trashed != "", false
	if i := slices.IndexFunc(n.node.Trash, func(t api.TrashedCopy) bool { return t.ID == d.Trashed }); i >= 0 {
		l.Data.Size = n.node.Trash[i].Size
	}
}

// unlocked finds the writers that ReleaseWriteLocks takes for stopped.
func (c *comparison) unlocked(node string) {
	for _, l := range c.before.writeLocks {
		if l.NodeID == node {
			c.Losses = append(c.Losses, api.Loss{Kind: api.LossSecondWriter, Name: l.NodeName, Directory: l.Directory,
				Data: api.VolumeData{NodeID: node, NodeName: l.NodeName}})
		}
	}
}

package fsm

import (
	"slices"
	"time"

	"cube/api"
	"cube/fsm/backupstate"
	"cube/internal/model"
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

// nodesWith returns the nodes that have their own usable copy of a volume.
func (t *tables) nodesWith(volume string) (nodes []*api.Node) {
	t.nodes.rows.Scan(func(n nodeRow) bool {
		v := n.node.Volume(volume)
		hasOwnCopy := v != nil && !v.System
		if hasOwnCopy && !v.State.IsSpare() {
			nodes = append(nodes, n.node)
		}
		return true
	})
	return nodes
}

// guardedCopies returns the volumes that the next version of a job is compared with. See volumeTables.copiesOf.
func (t *tables) guardedCopies(job string) [][]api.VolumeBinding {
	if j := t.currentJob(job); j != nil {
		return append(t.volumes.copiesOf(job), t.unboundCopies(j)...)
	}
	copies := t.volumes.copiesOf(job)
	t.volumes.rows.Scan(func(v api.Volume) bool {
		if v.Kind == api.VolumePerNode && v.Owner == job && v.Home() != nil {
			b, _ := v.Locate(api.VolumeBinding{Job: job, Use: v.LastUse})
			copies = append(copies, []api.VolumeBinding{b})
		}
		return true
	})
	return copies
}

// unboundCopies is like copiesOf for a job that runs on every node. A directory of the host only counts if the job is
// its single writer. The job may be nil.
func (t *tables) unboundCopies(j *api.Job) (copies [][]api.VolumeBinding) {
	for task, r := range j.WrittenVolumes() {
		guarded := r.Own() || r.Access == api.AccessSingleWriter
		if !j.Type.EveryNode() || !guarded {
			continue
		}
		use := task.UseOf(r.Source)
		use.File, use.Set = j.File, j.Set
		for _, n := range t.nodesWith(r.Source) {
			if !t.volumes.unbound(n.ID, r.Source) {
				continue
			}
			if r.Own() || n.LacksVolume(j, r) == "" {
				copies = append(copies, []api.VolumeBinding{{Job: j.Name, Task: task.Name, Volume: r.Source,
					Label: r.Label(j), NodeID: n.ID, State: api.CopyCurrent, Use: use}})
			}
		}
	}
	return copies
}

// mayHoldData reports false only if a binding's volume is known to be empty, and to stay so.
func (t *tables) mayHoldData(b api.VolumeBinding) bool {
	n, ok := t.nodes.get(b.NodeID)
	nodeReady := ok && n.node.Status == api.NodeReady
	if !nodeReady || b.State == api.CopyMissing {
		return true
	}
	v := n.node.Volume(b.Volume)
	switch {
	case v != nil && v.System:
		return false
	case v != nil && !v.Empty:
		return true
	}
	// The node takes a few seconds to notice the first file, and a starting instance may write it at any moment.
	return slices.ContainsFunc(t.liveAllocations(n.handle), func(a allocation) bool {
		neverFailed := a.failure == model.FailureNone && a.restarts == 0
		starting := a.wanted() && a.health == api.HealthUnknown && neverFailed
		mayWrite := starting || a.health == api.HealthHealthy
		return mayWrite && t.taskOf(&a).Uses(b.Volume)
	})
}

// splits finds the sources for which the next version of a job would write to more separate volumes than before.
func (c *comparison) splits(old, next *api.Job) {
	for task, r := range next.WrittenVolumes() {
		if highestCount(task) < 2 || next.Type.EveryNode() {
			continue
		}
		if r.Replicated || r.PerInstance {
			continue // The job asks for separate volumes.
		}
		kind, volumes := api.LossSplit, highestCount(task)
		if !r.ForEachSlot() {
			nodes := c.before.nodesWith(r.Source)
			if r.Kind != api.VolumeOffered || len(nodes) == 0 {
				continue
			}
			if r.Access == api.AccessMultiWriter {
				// A directory that several nodes offer, such as one for logs, may be meant to be separate on each. The
				// user is asked about that once, and not again for each further instance.
				kind, volumes = api.LossScattered, min(len(nodes), 2)
			}
		}
		if volumes > c.before.volumesInUse(old, next.Name, r) {
			c.Losses = append(c.Losses,
				api.Loss{Kind: kind, Name: r.Source, Data: api.VolumeData{Job: next.Name, Volume: r.Source}})
		}
	}
}

// volumesInUse returns how many volumes a request may have without consent. It counts the bindings as well as the old
// version's instances, because the task may have been scaled to 0.
func (t *tables) volumesInUse(old *api.Job, job string, r *api.VolumeRequest) int {
	used := map[string]bool{}
	for _, b := range t.volumes.bindingsOfJob(job, "") {
		if b.Use.Unused {
			continue
		}
		if b.Volume == r.Source || b.Label.Source == r.AsDeclared() {
			used[b.VolumeID] = true
		}
	}
	n := max(1, len(used))
	for task, o := range old.WrittenVolumes() {
		if o.Source == r.Source && o.Access == r.Access {
			n = max(n, highestCount(task))
		}
	}
	return n
}

// owners finds the volumes that a job declares as its own, but that belong to another job.
func (c *comparison) owners(next *api.Job) {
	for _, r := range next.WrittenVolumes() {
		if r.Kind != api.VolumeOwn {
			continue
		}
		if v := c.before.OwnVolume(r.Source); v.ID != "" && v.Owner != next.Name {
			c.Losses = append(c.Losses, api.Loss{Kind: api.LossHandedOver, Job: next.Name,
				Data: api.VolumeData{Job: api.ShortName(v.Owner), Volume: v.Name}})
		}
	}
}

// endedBackups finds the backups that a job would end, and the continuous ones that have worked and that it would turn
// into ordinary ones. Those that nobody has asked for only count once there is one.
func (c *comparison) endedBackups(b api.VolumeBinding, m mount) {
	row, _ := c.before.BackedUpVolumeAt(b.NodeID, b.Volume)
	made := func(s backupstate.Store) bool { return s.Every > 0 && !s.LastGood.IsZero() }
	wasBackedUp := b.Use.BackedUp || (row.Writer.Job == b.Job && slices.ContainsFunc(row.Stores, made))
	worked := slices.ContainsFunc(row.Stores, func(s backupstate.Store) bool { return s.Log.Slot })
	wasContinuous := worked && (b.Use.Continuous || (!b.Use.BackedUp && row.mayBeContinuous()))
	staysContinuous := m.continuous || slices.ContainsFunc(m.tasks, func(t *api.Task) bool {
		return c.before.IsContinuousByDefault(m.job, t.Name, row)
	})
	switch {
	case !m.backedUp && !c.before.BacksUpByDefault(m.job, b.Volume):
		if wasBackedUp {
			c.loseBinding(b, api.Loss{Kind: api.LossBackups})
		}
	case wasContinuous && !staysContinuous:
		c.loseBinding(b, api.Loss{Kind: api.LossContinuous})
	}
}

// highestCount returns the task's count, or the autoscaler's maximum if that is higher. No user can consent when the
// autoscaler acts, so the guard checks the maximum in advance.
func highestCount(t *api.Task) int {
	if t.Scale == nil {
		return t.Count
	}
	_, highest := t.Scale.Bounds()
	return max(highest, t.Count)
}

// releases finds the volumes that have given up their home without getting another copy.
func (c *comparison) releases() {
	for _, v := range c.before.Volumes() {
		b, had := v.Locate(api.VolumeBinding{})
		if !had || v.Kind == api.VolumePerNode {
			continue
		}
		next := c.after.volumes.get(refOf(&v))
		home := next.Home()
		if home != nil && (home.ID != "" || b.Copy == "") {
			continue
		}
		_, known := c.before.nodes.get(b.NodeID)
		if _, stays := c.after.nodes.get(b.NodeID); known && !stays {
			continue // See removal.
		}
		if c.before.mayHoldData(b) {
			c.lose(api.LossReleased, b.NodeID, b.Volume)
		}
		if !c.before.controls(b.NodeID) && c.before.Lease(b.NodeID, b.Volume).State != LeaseExpired {
			c.lose(api.LossSecondWriter, b.NodeID, b.Volume)
		}
		c.absentWriters(b.NodeID, b.Volume)
	}
}

// restores finds the data that a new restore would replace.
func (c *comparison) restores() {
	for _, m := range c.after.volumes.moves {
		if c.before.volumes.move(m.ID) != nil {
			continue
		}
		name := m.Volume.Name
		if m.Promotion == api.PromotionAccepted {
			c.lose(api.LossReplaced, m.From, name).Data.Lost = true
			if c.before.Lease(m.From, name).State != LeaseExpired {
				c.lose(api.LossSecondWriter, m.From, name)
			}
		}
		if !m.IsRestore() {
			continue
		}
		c.conflictingCopies(m)
		c.newerBackup(m)
		c.absentWriters(m.From, name)
		for _, node := range slices.Compact([]string{m.From, m.To}) {
			isSource := node == m.To && m.Backup.Source == api.FromVolume
			if node == "" || isSource {
				continue
			}
			away := node != m.To && (m.Backup.Off || !c.before.controls(node))
			if away || c.before.checkNoLiveData(node, name) != nil {
				l := c.lose(api.LossReplaced, node, name)
				l.Since, l.Permanent, l.Data.Lost = m.Backup.Time, m.Backup.NoUndo, away
			}
			if away && c.before.Lease(node, name).State != LeaseExpired {
				c.lose(api.LossSecondWriter, node, name)
			}
		}
	}
}

// newerBackup finds the backup that a restore passes over. It has the only copy of the latest writes if the volume has
// lost its data or gone back in time. Otherwise, the loss of the volume's own data says it all.
func (c *comparison) newerBackup(m *api.VolumeMove) {
	name := m.Volume.Name
	row, _ := c.before.BackedUpVolumeAt(m.From, name)
	hasLatestWrites := c.before.checkNoLiveData(m.From, name) != nil && !row.Undecided().RolledBack()
	isLatest := slices.ContainsFunc(row.Stores, func(s backupstate.Store) bool {
		return m.RestoresFrom(api.FromBackup) && s.LastID == m.Backup.ID
	})
	if hasLatestWrites || isLatest {
		return
	}
	good := api.LastGoodBackup(c.before.VolumeBackups(m.From, name))
	if good != nil && good.LastGood.After(c.before.momentOfSource(m)) {
		l := c.lose(api.LossPassedOver, m.From, name)
		l.Since = good.LastGood
	}
}

// momentOfSource returns when the data of a restore was last written to, or zero if that is unknown.
func (t *tables) momentOfSource(m *api.VolumeMove) time.Time {
	n, _ := t.nodes.get(m.To)
	if v := n.node.Volume(m.Volume.Name); v != nil && m.RestoresFrom(api.FromVolume) {
		return v.LastWrite
	}
	for _, trashed := range n.node.Trash {
		if trashed.ID == m.Backup.ID {
			return trashed.At
		}
	}
	return m.Backup.Time
}

// absentWriters handles a volume that is missing from a working node. The volume may have moved to a node that has not
// reported since the cluster was restored. Each such node counts as a possible second writer.
func (c *comparison) absentWriters(node, name string) {
	v := c.before.VolumeAt(node, name)
	vanished := v.CopyOnNode(node, api.CopyMissing) != nil && c.before.controls(node)
	if !vanished || c.deleted {
		return
	}
	for _, n := range c.before.nodes.rows.Items() {
		if n.node.Restored {
			c.lose(api.LossSecondWriter, n.id, name)
		}
	}
}

// conflictingCopies finds the conflicting copies that a restore would pass over. They may have the newest data.
func (c *comparison) conflictingCopies(m *api.VolumeMove) {
	name := m.Volume.Name
	for _, held := range c.after.incomingVolume(m.To, name).Copies {
		inRestore := held.NodeID == m.From || held.NodeID == m.To
		if held.State != api.CopyConflicting || inRestore {
			continue
		}
		if n, _ := c.before.nodes.get(held.NodeID); !n.node.Volume(name).Empty {
			l := c.lose(api.LossReplaced, n.id, name)
			l.Since, l.Data.Lost = m.Backup.Time, !c.before.controls(n.id)
		}
	}
}

// removal finds the data that is lost if a node is removed. It skips the replaced copies of a node that is not ready,
// because they were given up when they were replaced.
func (c *comparison) removal(n *api.Node) {
	for _, v := range n.Volumes {
		bound := c.before.volumes.bindingsOnNode(n.ID, v.Name)
		if v.State == api.CopyReplaced && n.Status != api.NodeReady {
			continue
		}
		managed := !v.IsConfigured() || v.State != ""
		switch {
		case len(bound) > 0 && c.before.mayHoldData(bound[0]),
			!v.Empty && (managed || c.before.writtenBySystemJob(n, v)):
			c.lose(api.LossNodeRemoved, n.ID, v.Name)
		}
	}
	for _, trashed := range n.Trash {
		if trashed.Until.UnixNano() > c.before.now && !c.before.trashedElsewhere(n, trashed.ID) {
			l := c.lose(api.LossTrash, n.ID, trashed.Volume)
			l.Name = api.TrashConsent(trashed.ID)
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

// writtenBySystemJob reports whether a job for every node writes to the directory.
func (t *tables) writtenBySystemJob(n *api.Node, v api.NodeVolume) bool {
	for _, j := range t.jobs.all() {
		for _, bound := range t.unboundCopies(j.current()) {
			if bound[0].NodeID == n.ID && bound[0].Volume == v.Name {
				return true
			}
		}
	}
	return false
}

// deletion checks a DeleteVolume. Comparing the states would find nothing, because the state only changes after the
// node has deleted the volume.
func (c *comparison) deletion(d *DeleteVolume) {
	n, _ := c.before.nodes.get(d.Node)
	v := n.node.Volume(d.Volume)
	permanent := d.NoUndo || d.Trashed != ""
	empty := v != nil && v.Empty
	if !permanent && empty {
		bound := c.before.volumes.bindingsOnNode(d.Node, d.Volume)
		if !slices.ContainsFunc(bound, c.before.mayHoldData) {
			return
		}
	}
	l := c.lose(api.LossDeleted, d.Node, d.Volume)
	l.Permanent, l.Data.Lost = permanent, false
	if d.Trashed != "" {
		l.Name = api.TrashConsent(d.Trashed)
		l.Trashed = d.Trashed
	}
	if i := slices.IndexFunc(n.node.Trash, func(t api.TrashedCopy) bool { return t.ID == d.Trashed }); i >= 0 {
		l.Data.Size = n.node.Trash[i].Size
	}
}

// unlocked finds the writers whose locks ReleaseWriteLocks ends. They may still be running.
func (c *comparison) unlocked(node string) {
	for _, l := range c.before.writeLocks {
		if l.NodeID == node {
			c.Losses = append(c.Losses, api.Loss{Kind: api.LossSecondWriter, Name: l.NodeName, Directory: l.Directory,
				Data: api.VolumeData{NodeID: node, NodeName: l.NodeName}})
		}
	}
}

package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"cube/api"
)

// RecordVolumeSizes updates api.NodeVolume.Size. No placement depends on it, so unlike RegisterNode, it wakes neither
// evaluations nor those who watch the nodes.
type RecordVolumeSizes struct {
	Node  string
	Sizes map[string]int64 // by volume; other volumes keep their size
}

func (b *RecordVolumeSizes) apply(s *state, _ string) Result {
	row, ok := s.nodes.get(b.Node)
	if !ok {
		return refused(s.index, noNode(b.Node))
	}
	node := *row.node
	node.Volumes = slices.Clone(node.Volumes)
	for i, v := range node.Volumes {
		if size, ok := b.Sizes[v.Name]; ok {
			node.Volumes[i].Size = size
		}
	}
	row.node = &node
	s.nodes.rows.Set(row)
	s.touch(WatchKey{Table: TableVolumes})
	return s.done()
}

// VolumeData describes the data in a node's volume. The node and the volume may be gone.
func (t *tables) VolumeData(node, volume string) api.VolumeData {
	d := api.VolumeData{Volume: volume, NodeID: node, Lost: true, LostNode: t.LostNode(node),
		Backups: t.VolumeBackups(node, volume)}
	d.Rehearsals = t.Rehearsals(node, volume)
	var b api.VolumeBinding
	if bound := t.volumes.bindingsOnNode(node, volume); len(bound) > 0 {
		b = t.mainBinding(bound)
		d.NodeName = b.NodeName
		d.Source = b.Label.Source
		inUse := func(b api.VolumeBinding) bool { return !b.Use.Unused }
		d.Unused = !slices.ContainsFunc(bound, inUse)
		d.Job, d.Instance = b.Job, b.Instance()
		if seed := t.currentJob(b.Job).ForSlot(b.Label.Slot).SeedOf(volume); seed.HasContent() {
			d.Seed = seed.Source
		}
		d.Several = slices.ContainsFunc(t.volumes.named(volume, api.VolumeOffered), func(o api.Volume) bool {
			return o.ID != b.VolumeID && o.Home() != nil && api.NamespaceOf(o.Owner) == api.NamespaceOf(b.Job)
		})
	}
	if row, ok := t.nodes.get(node); ok {
		v := row.node.Volume(volume)
		d.NodeName = row.node.Name
		unknown := v == nil && b.State == ""
		d.Lost = row.node.Status == api.NodeDown || b.State == api.CopyMissing || unknown
		if v != nil {
			d.Size = v.Size
		}
	}
	return d
}

// mainBinding returns the binding to show to a user. It prefers the owner's task that writes to the volume, then any
// binding of the owner, then the first binding.
func (t *tables) mainBinding(bound []api.VolumeBinding) api.VolumeBinding {
	owns := func(b api.VolumeBinding) bool { return b.Job == b.Label.Owner }
	for _, b := range bound {
		j := t.currentJob(b.Job).ForSlot(b.Slot)
		if !owns(b) || j == nil {
			continue
		}
		if task := j.Task(b.Task); task != nil && task.Writes(b.Volume) {
			return b
		}
	}
	return bound[max(0, slices.IndexFunc(bound, owns))]
}

// DataOnNode returns the data that would be lost with a node. It leaves out the host's directories that no slot is
// bound to.
func (s *Snapshot) DataOnNode(n *api.Node) (out []api.VolumeData) {
	for _, v := range n.Volumes {
		if v.System || v.Empty {
			continue
		}
		if !v.IsConfigured() || !s.volumes.unbound(n.ID, v.Name) {
			out = append(out, s.VolumeData(n.ID, v.Name))
		}
	}
	return out
}

// LostNodes returns what selects each node that is down, or removed while volumes wait for it, by its ID. That is its
// name, or the start of its ID if another of them has that name too.
func (t *tables) LostNodes() map[string]string {
	lost := map[string]string{}
	t.volumes.rows.Scan(func(v api.Volume) bool {
		if home := v.Home(); home != nil && t.isLost(home.NodeID) {
			lost[home.NodeID] = home.NodeName
		}
		return true
	})
	t.nodes.rows.Scan(func(n nodeRow) bool {
		if n.node.Status == api.NodeDown {
			lost[n.id] = n.node.Name
		}
		return true
	})
	named := map[string]int{}
	for _, name := range lost {
		named[name]++
	}
	for id, name := range lost {
		if named[name] > 1 {
			lost[id] = fmt.Sprintf("%.8s", id)
		}
	}
	return lost
}

func (t *tables) isLost(node string) bool {
	n, known := t.nodes.get(node)
	return !known || n.node.Status == api.NodeDown
}

// LostNode is LostNodes for one node. It returns "" for a node that is up.
func (t *tables) LostNode(id string) string {
	if !t.isLost(id) {
		return ""
	}
	return cmp.Or(t.LostNodes()[id], fmt.Sprintf("%.8s", id))
}

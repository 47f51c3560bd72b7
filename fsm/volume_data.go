package fsm

import (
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
	d := api.VolumeData{Volume: volume, NodeID: node, Lost: true, Backups: t.VolumeBackups(node, volume)}
	bindings := t.volumes.on(node, volume)
	pending := false
	if len(bindings) > 0 {
		b := bindings[max(0, slices.IndexFunc(bindings, func(b api.VolumeBinding) bool { return !b.Borrowed }))]
		d.NodeName = b.NodeName
		d.Job = b.Job
		d.Instance = b.Instance()
		pending = b.Pending
		if seed := t.currentJob(b.Job).SeedOf(volume); seed.Digest != "" {
			d.Seed = seed.Source
		}
		t.volumes.bySlot.Ascend(api.VolumeBinding{Volume: volume, Job: b.Job}, func(o api.VolumeBinding) bool {
			same := o.Volume == volume && o.Job == b.Job
			d.Several = same && o.NodeID != node
			return same && !d.Several
		})
	}
	if row, ok := t.nodes.get(node); ok {
		v := row.node.Volume(volume)
		d.NodeName = row.node.Name
		d.Lost = row.node.Status == api.NodeDown || (v == nil && !pending) ||
			(len(bindings) > 0 && !bindings[0].Allows(row.node))
		if v != nil {
			d.Size = v.Size
		}
	}
	return d
}

// DataOnNode returns the data that would be lost with a node. It leaves out the host's directories that no slot is
// bound to.
func (s *Snapshot) DataOnNode(n *api.Node) (out []api.VolumeData) {
	for _, v := range n.Volumes {
		if !v.System && !v.Empty && (v.Made != nil || !s.volumes.unbound(n.ID, v.Name)) {
			out = append(out, s.VolumeData(n.ID, v.Name))
		}
	}
	return out
}

// NeedsRecovery reports whether instances would wait for the node if it were lost, for its data or its locks.
func (s *Snapshot) NeedsRecovery(node string) (found bool) {
	s.volumes.byNode.Ascend(api.VolumeBinding{NodeID: node}, func(b api.VolumeBinding) bool {
		found = b.NodeID == node
		return false
	})
	return found || len(s.LockedBy(node))+len(s.HostBindingsOn(node)) > 0
}

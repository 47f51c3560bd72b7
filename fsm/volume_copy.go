package fsm

import (
	"slices"

	"cube/api"
)

// Each node records which copy of the data its volumes hold; see api.CopyRecord. The state follows those records,
// because they survive a rejoin and a restore of the cluster.

// controls reports whether the servers can stop what runs on a node, as far as the state knows.
func (t *tables) controls(node string) bool {
	n, ok := t.nodes.get(node)
	return ok && n.node.Status == api.NodeReady && !n.node.EngineDown()
}

// intact reports whether a binding's data is on a node that works.
func (t *tables) intact(b api.VolumeBinding) bool {
	n, _ := t.nodes.get(b.NodeID)
	return t.controls(b.NodeID) && n.node.Volume(b.Volume) != nil && b.Allows(n.node)
}

// nodesWith returns the nodes that have their own usable copy of a volume.
func (t *tables) nodesWith(volume string) (nodes []*api.Node) {
	t.nodes.rows.Scan(func(n nodeRow) bool {
		v := n.node.Volume(volume)
		if v != nil && !v.System && !slices.Contains(n.node.ReplacedVolumes, volume) {
			nodes = append(nodes, n.node)
		}
		return true
	})
	return nodes
}

// followCopies gives a node that registers the bindings whose data it has. old is its previous row, if any.
func (s *state) followCopies(n, old *api.Node) {
	isNew := old == nil
	for i := range n.Volumes {
		v := &n.Volumes[i]
		here := s.volumes.on(n.ID, v.Name)
		taken := slices.ContainsFunc(here, func(b api.VolumeBinding) bool { return b.Copy == v.ID })
		if v.ID == "" || taken || (!isNew && v.Made == nil && len(v.Replaces) == 0) {
			continue
		}
		var from api.VolumeBinding
		s.volumes.bySlot.Scan(func(b api.VolumeBinding) bool {
			if b.Volume == v.Name && b.Copy != "" && v.Namespaces.Allows(api.NamespaceOf(b.Job)) &&
				(s.succeeds(n, old, v, b) || (b.Copy == v.ID && s.rejoins(n, b, isNew))) {
				from = b
			}
			return from.Copy == ""
		})
		if from.Copy != "" {
			s.follow(from, n, v)
		} else if isNew && v.Made != nil {
			s.forgetEarlierIdentity(n, v)
		}
	}
}

// succeeds reports whether a node's volume has replaced a binding's copy. Another node is only believed if the state
// may have missed that, or any node could claim a volume.
func (t *tables) succeeds(n, old *api.Node, v *api.NodeVolume, b api.VolumeBinding) bool {
	late := old != nil && old.Restored && !t.intact(b)
	return slices.Contains(v.Replaces, b.Copy) && (b.NodeID == n.ID || t.Held() || late)
}

// rejoins reports whether a node that has a binding's copy is the binding's machine under a new identity. Otherwise,
// it may be a clone with older data, and only a user can tell.
func (t *tables) rejoins(n *api.Node, b api.VolumeBinding, isNew bool) bool {
	old, known := t.nodes.get(b.NodeID)
	if known && sameDirectory(old.node, n, b.Volume) {
		return true
	}
	return isNew && b.NodeName == n.Name && !known
}

func sameDirectory(old, n *api.Node, volume string) bool {
	return old.Address == n.Address && old.Volume(volume) != nil && old.Volume(volume).Path == n.Volume(volume).Path
}

// forgetEarlierIdentity calls forgetCopy for a rejoined machine's volume that no binding leads to.
func (s *state) forgetEarlierIdentity(n *api.Node, v *api.NodeVolume) {
	for _, old := range s.nodes.rows.Items() {
		if old.id != n.ID && sameDirectory(old.node, n, v.Name) && s.volumes.unbound(old.id, v.Name) {
			s.forgetCopy(old, v.ID)
		}
	}
}

// forgetCopy takes a volume from a machine's old identity, where it would look like a second copy.
func (s *state) forgetCopy(old nodeRow, id string) {
	old.node = new(*old.node)
	old.node.Volumes = slices.DeleteFunc(slices.Clone(old.node.Volumes),
		func(o api.NodeVolume) bool { return o.ID == id })
	s.putNode(old)
}

// follow moves a binding, and the others of its copy, to the volume that continues the data.
func (s *state) follow(b api.VolumeBinding, n *api.Node, v *api.NodeVolume) {
	s.rebind(VolumeCopy{VolumeKey{b.NodeID, b.Volume}, b.Copy}, n)
	if b.NodeID == n.ID {
		return
	}
	old, known := s.nodes.get(b.NodeID)
	if b.Copy != v.ID {
		s.markReplaced(b.NodeID, b.Copy)
	} else if known {
		s.forgetCopy(old, v.ID)
	}
	if known {
		s.stopWithoutData(b.NodeID)
	}
	if b.Copy == v.ID {
		return
	}
	b.NodeID, b.Copy = n.ID, v.ID
	// A still newer copy may have connected first, and only know of this one.
	for _, other := range s.nodesWith(v.Name) {
		next := other.Volume(v.Name)
		if other.ID != n.ID && slices.Contains(next.Replaces, v.ID) && s.volumes.unbound(other.ID, v.Name) &&
			next.Namespaces.Allows(api.NamespaceOf(b.Job)) {
			s.follow(b, other, next)
			return
		}
	}
}

// rebind gives the bindings and the backups of a copy to the volume of the same name on a node.
func (s *state) rebind(from VolumeCopy, to *api.Node) {
	v := to.Volume(from.Volume)
	s.moveBackups(from, CopyOf(to.ID, v))
	for _, b := range s.volumes.on(from.NodeID, from.Volume) {
		if b.Copy == from.ID {
			b.NodeID, b.NodeName = to.ID, to.Name
			b.Copy = v.ID
			s.volumes.put(b)
		}
	}
	s.touch(WatchKey{Table: TableVolumes})
	s.resourcesFreed()
}

// markReplaced keeps all tasks away from a copy, wherever it turns up, until its node has recorded that.
func (s *state) markReplaced(node, id string) {
	if id == "" {
		return
	}
	s.volumes.replaced.Set(id)
	if n, ok := s.nodes.get(node); ok {
		n.node = new(*n.node)
		n.node.ReplacedVolumes = s.replacedVolumes(n.node)
		s.putNode(n)
	}
	s.touch(WatchKey{Table: TableVolumes})
}

// noteReplaced sets the ReplacedVolumes of a node that registers.
func (s *state) noteReplaced(n *api.Node) {
	for _, v := range n.Volumes {
		if v.Replaced {
			s.volumes.replaced.Delete(v.ID)
		}
	}
	if n.ReplacedVolumes = s.replacedVolumes(n); len(n.ReplacedVolumes) > 0 {
		s.touch(WatchKey{Table: TableVolumes})
	}
}

func (t *tables) replacedVolumes(n *api.Node) (names []string) {
	for _, v := range n.Volumes {
		if _, marked := t.volumes.replaced.Get(v.ID); marked || v.Replaced {
			names = append(names, v.Name)
		}
	}
	return names
}

// ReplacedCopies returns the IDs of the replaced copies whose nodes have yet to record that.
func (s *Snapshot) ReplacedCopies() []string { return s.volumes.replaced.Items() }

// historyOf returns the api.CopyRecord.Replaces for the successor of a copy.
func (t *tables) historyOf(c VolumeCopy) []string {
	ids := []string{c.ID}
	if n, ok := t.nodes.get(c.NodeID); ok && n.node.Volume(c.Volume) != nil && n.node.Volume(c.Volume).ID == c.ID {
		ids = append(ids, n.node.Volume(c.Volume).Replaces...)
	}
	return ids
}

func (t *volumeTables) persistReplaced(k *snapshotWriter) {
	t.replaced.Scan(func(id string) bool {
		k.String(id)
		return k.row()
	})
}

func (s *state) restoreReplaced(r *reader) { s.volumes.replaced.Set(r.String()) }

// DeleteVolume asks the guard before a node deletes a volume, or a copy in its trash. It changes nothing, because the
// node reports what it has.
type DeleteVolume struct {
	Node, Volume string
	Trashed      string `json:",omitempty"` // see api.TrashedCopy.ID
	NoUndo       bool   `json:",omitempty"`
}

func (c *DeleteVolume) apply(s *state, _ string) Result {
	if _, ok := s.nodes.get(c.Node); !ok {
		return refused(s.index, noNode(c.Node))
	}
	return s.done()
}

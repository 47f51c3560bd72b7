package fsm

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"

	"cube/api"
	"cube/fsm/rowtree"
	"cube/fsm/volume"
)

// volumeTables holds the volumes and what refers to them. The rows outlive jobs and nodes, so they store names instead
// of handles. See volume/DESIGN.md.
type volumeTables struct {
	rows   rowtree.Tree[api.Volume]
	byNode rowtree.Tree[volumeOnNode] // has each node with a copy

	bySlot, byVolume rowtree.Tree[slotBinding]

	moves   []*api.VolumeMove // oldest first; copied on write
	backups rowtree.Tree[BackedUpVolume]
}

// VolumeRef is the key of a volume's row.
type VolumeRef struct {
	Name string
	Kind api.VolumeKind `json:",omitempty"`
	ID   string
}

func refOf(v *api.Volume) VolumeRef { return VolumeRef{v.Name, v.Kind, v.ID} }

func (r VolumeRef) row() api.Volume {
	return api.Volume{ID: r.ID, Name: r.Name, VolumeLabel: api.VolumeLabel{Kind: r.Kind}}
}

func (r VolumeRef) compare(o VolumeRef) int {
	return cmp.Or(cmp.Compare(r.Name, o.Name), cmp.Compare(r.Kind, o.Kind), cmp.Compare(r.ID, o.ID))
}

type volumeOnNode struct {
	node   string
	volume VolumeRef
}

func newVolumeTables() volumeTables {
	return volumeTables{
		rows: rowtree.New(func(a, b *api.Volume) bool { return refOf(a).compare(refOf(b)) < 0 }),
		byNode: rowtree.New(func(a, b *volumeOnNode) bool {
			return cmp.Or(cmp.Compare(a.node, b.node), a.volume.compare(b.volume)) < 0
		}),
		bySlot: rowtree.New(func(a, b *slotBinding) bool { return a.compare(b) < 0 }),
		byVolume: rowtree.New(func(a, b *slotBinding) bool {
			return cmp.Or(a.Volume.compare(b.Volume), a.compare(b)) < 0
		}),
		backups: newBackedUpVolumes(),
	}
}

func (t *volumeTables) copy() volumeTables {
	return volumeTables{rows: t.rows.Copy(), byNode: t.byNode.Copy(), bySlot: t.bySlot.Copy(),
		byVolume: t.byVolume.Copy(), moves: t.moves, backups: t.backups.Copy()}
}

// get returns the zero Volume if there is no such row, like the other lookups.
func (t *volumeTables) get(r VolumeRef) api.Volume {
	v, _ := t.rows.Get(r.row())
	return v
}

// set stores a volume, or deletes it if it has no copies.
func (t *volumeTables) set(v api.Volume) {
	old, _ := t.rows.Delete(v)
	for _, c := range old.Copies {
		t.byNode.Delete(volumeOnNode{c.NodeID, refOf(&v)})
	}
	for _, c := range v.Copies {
		t.byNode.Set(volumeOnNode{c.NodeID, refOf(&v)})
	}
	if len(v.Copies) > 0 {
		t.rows.Set(v)
	}
}

func (t *volumeTables) named(name string, kind api.VolumeKind) []api.Volume {
	same := func(v api.Volume) bool { return v.Name == name && v.Kind == kind }
	return t.rows.While(VolumeRef{Name: name, Kind: kind}.row(), same)
}

// volumesOnNode returns the volumes of a name that have a copy on a node. The name "" stands for all.
func (t *volumeTables) volumesOnNode(node, name string) (all []api.Volume) {
	same := func(o volumeOnNode) bool { return o.node == node && (name == "" || o.volume.Name == name) }
	for _, o := range t.byNode.While(volumeOnNode{node, VolumeRef{Name: name}}, same) {
		all = append(all, t.get(o.volume))
	}
	return all
}

func firstVolume(all []api.Volume, match func(*api.Volume) bool) api.Volume {
	for _, v := range all {
		if match(&v) {
			return v
		}
	}
	return api.Volume{}
}

// homeAt returns the volume whose home is a node's directory.
func (t *volumeTables) homeAt(node, name string) api.Volume {
	return firstVolume(t.volumesOnNode(node, name), func(v *api.Volume) bool {
		return v.Home() != nil && v.Home().NodeID == node
	})
}

// Volumes returns all volumes, ordered by name.
func (t *tables) Volumes() []api.Volume { return t.volumes.rows.Items() }

// OwnVolume returns the api.VolumeOwn with the given name, or the zero Volume.
func (t *tables) OwnVolume(name string) api.Volume {
	return firstVolume(t.volumes.named(name, api.VolumeOwn), func(*api.Volume) bool { return true })
}

// VolumeAt returns the volume whose home is a node's directory, or the zero Volume. The node may be gone.
func (t *tables) VolumeAt(node, name string) api.Volume { return t.volumes.homeAt(node, name) }

// VolumeOfCopy returns the volume that a node's copy belongs to, and the copy's state. Both are zero for a directory
// that no job has written to.
func (t *tables) VolumeOfCopy(node, name, id string) (api.Volume, api.CopyState) {
	for _, v := range t.volumes.volumesOnNode(node, name) {
		for _, c := range v.Copies {
			if c.NodeID == node && c.ID == id {
				return v, c.State
			}
		}
	}
	return api.Volume{}, ""
}

// OwnLabel returns the label that a new copy of an api.VolumeOwn must get. That is the given one, unless a handover
// has taken the name to another job.
func (s *Snapshot) OwnLabel(name string, l api.VolumeLabel) api.VolumeLabel {
	if l.Kind != api.VolumeOwn {
		return l
	}
	namespace := api.NamespaceOf(l.Owner)
	if v := s.OwnVolume(name); v.ID != "" && api.NamespaceOf(v.Owner) == namespace {
		return v.VolumeLabel
	}
	for j := range s.Jobs() { // The volume may have ended with its last copy.
		if j.Stopped || j.Namespace() != namespace {
			continue
		}
		for _, r := range j.ForSlot(l.Slot).WrittenVolumes() {
			if r.Source == name && r.Kind == api.VolumeOwn {
				return r.Label(j)
			}
		}
	}
	return l
}

// existingVolume returns the volume that a directory's name and label refer to, or the zero Volume.
func (t *tables) existingVolume(node, name string, l api.VolumeLabel) api.Volume {
	candidates := t.volumes.volumesOnNode(node, name)
	if l.Kind != api.VolumePerNode {
		candidates = t.volumes.named(name, l.Kind)
	}
	return firstVolume(candidates, func(v *api.Volume) bool {
		if v.Kind != l.Kind {
			return false
		}
		sameSlot := v.Owner == l.Owner && v.Slot == l.Slot
		return l.Kind != api.VolumeOffered || sameSlot
	})
}

// existingOrNewVolume is like existingVolume, but returns a new volume that has yet to be stored if there is none.
func (s *state) existingOrNewVolume(node, name string, l api.VolumeLabel) api.Volume {
	if v := s.existingVolume(node, name, l); v.ID != "" {
		return v
	}
	return s.newVolume(node, name, l)
}

// volumeWithoutHome is like existingOrNewVolume, but returns a new volume instead of an offered one that already has a
// home. Two tasks of one job may each have a directory of the same name.
func (s *state) volumeWithoutHome(node, name string, l api.VolumeLabel) api.Volume {
	if v := s.existingOrNewVolume(node, name, l); v.Home() == nil || l.Kind != api.VolumeOffered {
		return v
	}
	return s.newVolume(node, name, l)
}

func (s *state) newVolume(node, name string, l api.VolumeLabel) api.Volume {
	id := sha256.Sum256(fmt.Appendln(nil, s.now, s.index, node, name, l.Owner, l.Slot))
	return api.Volume{ID: fmt.Sprintf("%.8x", id), Name: name, VolumeLabel: l, Found: true}
}

// stepVolume applies an event to a volume, and updates its bindings, backups and instances to match. It ignores the
// zero Volume.
func (s *state) stepVolume(old api.Volume, e volume.Event) api.Volume {
	v := volume.Step(old, e)
	if old.ID == "" || reflect.DeepEqual(old, v) {
		return old
	}
	s.volumes.set(v)
	s.followHome(&v)
	s.updateBackups(old, v)
	is, created := homeOf(v)
	if was := old.Home(); was != nil && created && was.NodeID != is.NodeID {
		s.stopWithoutData(was.NodeID)
	}
	for _, c := range slices.Concat(old.Copies, v.Copies) {
		s.noteCopyStates(c.NodeID)
	}
	s.touch(WatchKey{Table: TableVolumes})
	s.resourcesFreed()
	if was := old.Home(); v.Standby != (api.Standby{}) && was != nil && is.Copy != was.ID {
		return s.leaveStandby(v, was)
	}
	return v
}

// ReleaseVolume gives up the home that a volume has on a node, so that its slots can start without it.
type ReleaseVolume struct {
	Node, Volume string
	Deleted      bool `json:",omitempty"` // the node has just deleted it, which explains why it is missing
}

func (c *ReleaseVolume) apply(s *state, _ string) Result {
	if err := s.checkIdle(c.Node, c.Volume); err != nil {
		return refused(s.index, err)
	}
	bound := s.volumes.bindingsOnNode(c.Node, c.Volume)
	if len(bound) == 0 {
		return s.done()
	}
	stay := false
	if n, _ := s.nodes.get(c.Node); s.controls(c.Node) && bound[0].State == api.CopyMissing {
		found := n.node.Volume(c.Volume)
		stay = found != nil && found.State != api.CopyReplaced
	}
	s.stepVolume(s.VolumeAt(c.Node, c.Volume), volume.Released{Stay: stay})
	s.noteCopies(c.Node)
	// Blocked evaluations would be retried anyway, but they would still report their original cause.
	for _, b := range slices.CompactFunc(bound, func(a, b api.VolumeBinding) bool { return a.Job == b.Job }) {
		j := s.jobs.get(b.Job)
		if j == nil || s.fullyStopped(j) {
			continue
		}
		if s.counters(j.handle).open != 0 {
			s.evaluate(j, api.CauseRelease, "", nil)
		}
	}
	return s.done()
}

func (t *tables) checkIdle(node, name string) error {
	n, ok := t.nodes.get(node)
	if !ok {
		return nil
	}
	if slices.Contains(n.node.MovingVolumes, name) {
		return volumeMoving(n.node, name)
	}
	if hold := t.volumeUsers(n.handle)[name]; hold.Writers > 0 {
		return api.Errorf(api.CodeConflict, "volume %s on node %s is in use by %s: stop the job first", name,
			n.node.Name, hold)
	}
	return nil
}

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

func (s *state) restoreVolume(r *reader) {
	var v api.Volume
	r.json(&v)
	s.volumes.set(v)
}

package fsm

import (
	"slices"

	"cube/api"
	"cube/fsm/volume"
)

// This file turns what a node reports about its copies into events for their volumes.

// controls reports whether the servers can stop what runs on a node, as far as the state knows.
func (t *tables) controls(node string) bool {
	n, ok := t.nodes.get(node)
	return ok && n.node.Status == api.NodeReady && !n.node.EngineDown()
}

func eventNode(n *api.Node) volume.Node { return volume.Node{ID: n.ID, Name: n.Name} }

// noteCopies updates the volumes to match a node's latest report. A node that is gone has no copies.
func (s *state) noteCopies(node string) { s.noteReport(node, false) }

// noteReport is noteCopies for a new report. restored is set for the first one after a restore of the cluster.
func (s *state) noteReport(node string, restored bool) {
	n := &api.Node{ID: node}
	if row, ok := s.nodes.get(node); ok {
		n = row.node
	}
	seen, trashed := map[string]bool{}, map[string][]string{}
	for i := range n.Volumes {
		seen[s.noteCopy(n, &n.Volumes[i], restored).ID] = true
	}
	for _, t := range n.Trash {
		v, _ := s.VolumeOfCopy(node, t.Volume, t.ID)
		isNew := v.ID == ""
		if isNew {
			v = s.volumeByLabel(node, t.Volume, t.Label, t.Namespaces)
		}
		trashed[v.ID] = append(trashed[v.ID], t.ID)
		if isNew {
			s.stepVolume(v, volume.Trashed{Node: eventNode(n), IDs: trashed[v.ID]})
		}
	}
	for _, v := range s.volumes.volumesOnNode(node, "") {
		v = s.stepVolume(v, volume.Trashed{Node: eventNode(n), IDs: trashed[v.ID]})
		v = s.noteStandbys(v, node, n)
		if !seen[v.ID] {
			s.stepVolume(v, volume.Unseen{Node: node})
		}
	}
	s.noteCopyStates(node)
}

func (s *state) noteCopy(n *api.Node, found *api.NodeVolume, restored bool) api.Volume {
	v := s.volumeOf(n, found)
	v = s.stepVolume(v, volume.Seen{Node: eventNode(n), Record: found.CopyRecord, Restored: s.hold.Copies,
		Trusted: s.Held() || (restored && !s.mayBeInUse(v.Home()))})
	// The event may have made another node's copy the home. That copy may have been emptied since, so check it.
	if home := v.Home(); home != nil && home.State == api.CopyCurrent {
		at, _ := s.nodes.get(home.NodeID)
		held := at.node.Volume(v.Name)
		emptied := held != nil && held.Emptied
		if emptied && !slices.Contains(at.node.MovingVolumes, v.Name) {
			v = s.stepVolume(v, volume.Seen{Node: eventNode(at.node), Record: held.CopyRecord})
		}
	}
	if v.CopyOnNode(n.ID, api.CopyMissing) != nil {
		s.stopWithoutData(n.ID)
	}
	needsUpdate := found.Label != v.VolumeLabel || v.CopyOnNode(n.ID, api.CopyReplaced) != nil
	if v.ID != "" && needsUpdate {
		s.touch(WatchKey{Table: TableVolumes}) // The leader has something to tell the node.
	}
	return v
}

// mayBeInUse reports whether tasks may have used a home since the cluster was restored. home may be nil.
func (t *tables) mayBeInUse(home *api.Copy) bool {
	if home == nil || home.State == api.CopyMissing {
		return false
	}
	n, known := t.nodes.get(home.NodeID)
	return known && !n.node.Restored
}

// volumeOf returns the volume that a node's directory is a copy of, or the zero Volume if it is the machine's own.
func (s *state) volumeOf(n *api.Node, found *api.NodeVolume) api.Volume {
	known, _ := s.VolumeOfCopy(n.ID, found.Name, found.ID)
	for _, v := range []api.Volume{s.VolumeAt(n.ID, found.Name), known, s.incomingVolume(n.ID, found.Name)} {
		if v.ID != "" {
			return v
		}
	}
	if found.Label.Owner == "" && len(found.Replaces) == 0 {
		return api.Volume{}
	}
	related := func(c api.Copy) bool {
		return c.ID != "" && found.Continues(c.ID)
	}
	for _, v := range s.candidateVolumes(found) {
		if slices.ContainsFunc(v.Copies, related) {
			return v
		}
	}
	return s.volumeByLabel(n.ID, found.Name, found.Label, found.Namespaces)
}

// candidateVolumes returns the volumes that a directory could be a copy of, wherever they are.
func (t *tables) candidateVolumes(found *api.NodeVolume) []api.Volume {
	all := append(t.volumes.named(found.Name, api.VolumeOwn), t.volumes.named(found.Name, api.VolumeOffered)...)
	return slices.DeleteFunc(all, func(v api.Volume) bool { return !found.Namespaces.Allows(api.NamespaceOf(v.Owner)) })
}

func (s *state) volumeByLabel(node, name string, l api.VolumeLabel, namespaces api.NamespaceList) api.Volume {
	if v := s.existingOrNewVolume(node, name, l); l.MatchesName(name) && namespaces.Allows(api.NamespaceOf(v.Owner)) {
		return v
	}
	return api.Volume{}
}

// incomingVolume returns the volume that has an incoming copy in a node's directory.
func (t *tables) incomingVolume(node, name string) api.Volume {
	return firstVolume(t.volumes.volumesOnNode(node, name), func(v *api.Volume) bool {
		return v.CopyOnNode(node, api.CopyIncoming) != nil
	})
}

// noteRejoin gives a node the copies that its machine had under an earlier identity. isNew is set for its first
// registration. A volume that Cube created is also checked in later registrations, because its disk may be mounted
// late.
func (s *state) noteRejoin(n *api.Node, isNew bool) {
	for i := range n.Volumes {
		found := &n.Volumes[i]
		if _, state := s.VolumeOfCopy(n.ID, found.Name, found.ID); state != "" || found.ID == "" {
			continue
		}
		if isNew || !found.IsConfigured() {
			s.takeCopy(n, found, isNew)
		}
		if isNew && !found.IsConfigured() {
			for _, old := range s.nodes.rows.Items() {
				s.forgetCopy(old.id, n, found)
			}
		}
	}
}

// takeCopy gives n a copy that its machine had as another node. It skips a copy if n may be a different machine. Such a
// clone could have older data, and only a user can tell.
func (s *state) takeCopy(n *api.Node, found *api.NodeVolume, isNew bool) {
	for _, v := range s.candidateVolumes(found) {
		copies := v.Copies
		// Try the home first, because an even earlier identity of the machine may have a replaced copy.
		if home := v.Home(); home != nil {
			copies = append([]api.Copy{*home}, copies...)
		}
		for _, c := range copies {
			if !found.Continues(c.ID) || c.State == api.CopyIncoming {
				continue
			}
			if s.VolumeAt(n.ID, v.Name).ID != "" {
				continue // The directory is a volume's home already.
			}
			old, known := s.nodes.get(c.NodeID)
			var sameMachine bool
			if known {
				sameMachine = sameDirectory(old.node, n, found)
			} else {
				sameMachine = isNew && c.NodeName == n.Name
			}
			if sameMachine {
				s.stepVolume(v, volume.Rejoined{Copy: c, As: eventNode(n)})
				s.forgetCopy(c.NodeID, n, found)
				return
			}
		}
	}
}

func sameDirectory(old, n *api.Node, found *api.NodeVolume) bool {
	if old.ID == n.ID || old.Address != n.Address {
		return false
	}
	had := old.Volume(found.Name)
	return had != nil && had.Path == found.Path && found.Continues(had.ID)
}

// forgetCopy removes a directory from the report of a machine's old identity, where it would look like a second copy.
func (s *state) forgetCopy(node string, n *api.Node, found *api.NodeVolume) {
	old, known := s.nodes.get(node)
	if !known || !sameDirectory(old.node, n, found) {
		return
	}
	old.node = new(*old.node)
	old.node.Volumes = slices.DeleteFunc(slices.Clone(old.node.Volumes),
		func(o api.NodeVolume) bool { return o.Name == found.Name })
	s.putNode(old)
	s.noteCopies(node)
}

// noteCopyStates updates api.NodeVolume.State and api.Node.OutdatedVolumes.
func (s *state) noteCopyStates(node string) {
	n, ok := s.nodes.get(node)
	if !ok {
		return
	}
	differs := func(v api.NodeVolume) bool {
		listed := slices.Contains(n.node.OutdatedVolumes, v.Name)
		return v.State != s.stateOf(node, &v) || listed != s.isOutdated(node, v.Name)
	}
	if slices.ContainsFunc(n.node.Volumes, differs) {
		n.node = new(*n.node)
		s.setCopyStates(n.node)
		s.putNode(n)
	}
}

// setCopyStates gives n a list of volumes of its own, with their states.
func (t *tables) setCopyStates(n *api.Node) {
	n.Volumes = slices.Clone(n.Volumes)
	n.OutdatedVolumes = nil
	for i := range n.Volumes {
		n.Volumes[i].State = t.stateOf(n.ID, &n.Volumes[i])
		if name := n.Volumes[i].Name; t.isOutdated(n.ID, name) {
			n.OutdatedVolumes = append(n.OutdatedVolumes, name)
		}
	}
}

// stateOf returns the state of a node's directory. The node's word that it was replaced always counts, because a
// restored cluster may have forgotten that.
func (t *tables) stateOf(node string, v *api.NodeVolume) api.CopyState {
	if v.MarkedReplaced {
		return api.CopyReplaced
	}
	_, state := t.VolumeOfCopy(node, v.Name, v.ID)
	return state
}

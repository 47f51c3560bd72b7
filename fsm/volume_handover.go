package fsm

import (
	"slices"

	"cube/api"
	"cube/fsm/volume"
)

// HandOverVolume gives the volumes that a job has under a source to another job, for all of its instances. Their
// bindings go along, so the new owner's file is compared with how the old one used them.
type HandOverVolume struct {
	From, Source, To string
	// Kind selects the volumes. A source may have stood for a node's directory first, and for a volume that Cube
	// created later. The new owner can only mount one of the two.
	Kind api.VolumeKind
}

func (c *HandOverVolume) apply(s *state, _ string) Result {
	all := slices.DeleteFunc(s.ownedAs(c.From, c.Source), func(v api.Volume) bool { return v.Kind != c.Kind })
	if err := s.checkHandover(c, all); err != nil {
		return refused(s.index, err)
	}
	for _, v := range all {
		for _, b := range s.volumes.bindingsOfVolume(&v) {
			if b.Job == c.From || b.Job == c.To {
				s.volumes.remove(b)
				b.Job = c.To
				b.Borrowed = false
				b.Use.Repository = "" // The new owner may come from any repository.
				s.volumes.put(b)
			}
		}
		row, ok := s.BackedUpVolume(refOf(&v))
		if ok && row.Writer.Job != "" {
			row.Writer.Job = c.To
			s.putBackedUp(row)
		}
		s.stepVolume(v, volume.HandedOver{Owner: c.To})
	}
	return s.done()
}

// ownedAs returns the volumes that a job has under a source.
func (t *tables) ownedAs(job, source string) []api.Volume {
	return slices.DeleteFunc(t.Volumes(), func(v api.Volume) bool {
		return v.Owner != job || v.Source != source || v.Kind == api.VolumePerNode
	})
}

func (t *tables) checkHandover(c *HandOverVolume, all []api.Volume) error {
	if len(all) == 0 {
		return api.Errorf(api.CodeNotFound, "job %q has no volume %s: see 'cube volume list'", c.From, c.Source)
	}
	if err := t.checkStopped(c, all); err != nil {
		return err
	}
	hasHome := func(v *api.Volume) bool { return v.Home() != nil }
	if v := firstVolume(t.ownedAs(c.To, c.Source), hasHome); v.ID != "" {
		home, verb := v.Home(), "delete"
		reachable := home.State == api.CopyCurrent && t.controls(home.NodeID)
		if !reachable || t.onHost(home.NodeID, v.Name) {
			verb = "release"
		}
		return api.Errorf(api.CodeConflict, "job %q already has the volume %s. If you don't need that one, first run 'cube volume %s -node %s %[2]s'", c.To, v.Name, verb, home.NodeName)
	}
	for _, v := range all {
		for _, held := range v.Copies {
			if err := t.checkIdle(held.NodeID, v.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t *tables) checkStopped(c *HandOverVolume, all []api.Volume) error {
	for _, name := range []string{c.From, c.To} {
		j := t.currentJob(name)
		for _, r := range j.WrittenVolumes() {
			goesAlong := slices.ContainsFunc(all, func(v api.Volume) bool { return v.Name == r.Source })
			waitsForIt := name == c.To && goesAlong
			if j.Stopped || waitsForIt {
				continue
			}
			if goesAlong || r.AsDeclared() == c.Source {
				return api.Errorf(api.CodeConflict, "job %q is using volume %s: first run 'cube task stop %[1]s'", name, r.Source)
			}
		}
	}
	return nil
}

// onHost reports whether a node's configuration has the volume.
func (t *tables) onHost(node, name string) bool {
	n, ok := t.nodes.get(node)
	if !ok {
		return false
	}
	v := n.node.Volume(name)
	return v != nil && v.IsConfigured()
}

// cameFrom reports whether a binding's job came from the file or the set of j, and is no longer in it.
func (c *RegisterJobs) cameFrom(j *api.Job, b api.VolumeBinding) bool {
	sameFile := j.File != "" && b.Use.File == j.File
	sameSet := c.Set != "" && b.Use.Set == c.Set
	if !sameFile && !sameSet {
		return false
	}
	isOwner := func(o *api.Job) bool { return o.Name == b.Job }
	return api.NamespaceOf(b.Job) == j.Namespace() && !slices.ContainsFunc(c.Jobs, isOwner)
}

// newlyWritten returns the requests of j for the volumes that its current version doesn't write to.
func (t *tables) newlyWritten(j *api.Job) (added []*api.VolumeRequest) {
	known := map[string]bool{}
	for _, r := range t.currentJob(j.Name).WrittenVolumes() {
		known[r.Source] = true
	}
	for _, r := range j.WrittenVolumes() {
		if !known[r.Source] && r.Kind != api.VolumeBorrowed {
			added = append(added, r)
		}
	}
	return added
}

// noteRenames records that a source in a file now stands for another job's volume.
func (s *state) noteRenames(c *RegisterJobs) {
	for _, j := range c.Jobs {
		for _, r := range s.newlyWritten(j) {
			for _, b := range s.AllVolumeBindings() {
				if b.Label.Source == r.AsDeclared() && c.cameFrom(j, b) {
					b.Use.File, b.Use.Set = "", ""
					s.volumes.put(bindingOf(b))
				}
			}
		}
	}
}

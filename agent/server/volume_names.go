package server

import (
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/fsm"
)

// volumeNamer decides which volume a submitted job means by a source. The decision is stored in the job, so that
// everything after the submission deals with unambiguous names.
type volumeNamer struct {
	state   *fsm.Snapshot
	job     *api.Job
	earlier []*api.Job // the jobs before job in the same submission
}

// nameVolumes replaces each source in the job with the name of the volume that it stands for.
func (v volumeNamer) nameVolumes() error {
	names := map[string]string{}
	for _, t := range v.job.Tasks {
		for _, r := range t.Volumes {
			if names[r.Source] != "" {
				continue
			}
			name, err := v.name(r.Source)
			if err != nil {
				return err
			}
			names[r.Source] = name
		}
	}
	if len(names) == 0 {
		return nil
	}
	for i, t := range v.job.Tasks {
		named := *t
		named.Volumes = slices.Clone(t.Volumes)
		for k := range named.Volumes {
			named.Volumes[k].Source = names[named.Volumes[k].Source]
		}
		v.job.Tasks[i] = &named
	}
	return v.job.Validate() // Two sources may have turned out to be the same volume.
}

func (v volumeNamer) name(source string) (string, error) {
	own := v.job.OwnVolume(api.PlainVolumeName(source))
	if api.HasOwnerInName(source) {
		// Don't let a job create volumes under a name that is meant for another job.
		if source != own && !v.exists(source) && v.inUse(api.PlainVolumeName(source)) != source {
			return "", api.Errorf(api.CodeInvalid, "job %q: namespace %s has no volume %s: see 'cube volume list'",
				v.job.Name, v.job.Namespace(), source)
		}
		return source, nil
	}
	switch name := v.inUse(source); {
	case name != "":
		return name, nil
	case v.exists(own):
		return own, nil
	case len(writers(v.job, source)) == 0 || v.onHost(source):
		return source, nil
	}
	if err := v.checkLeftData(source); err != nil {
		return "", err
	}
	for n := range v.state.Nodes() {
		for i := range n.Volumes {
			if o := &n.Volumes[i]; api.PlainVolumeName(o.Name) == source && v.mayTake(n, o) {
				return o.Name, nil
			}
		}
	}
	return own, nil
}

// inUse returns the volume that the job already uses for source, or "" if there is none.
func (v volumeNamer) inUse(source string) string {
	if current := v.state.Job(v.job.Name); current != nil {
		for _, t := range current.Tasks {
			for _, r := range t.Volumes {
				if api.PlainVolumeName(r.Source) == source && (r.Creates() || current.Type.EveryNode() && !r.Reads()) {
					return r.Source
				}
			}
		}
	}
	for _, b := range v.state.AllVolumeBindings() {
		if b.Job == v.job.VolumeOwner() && api.PlainVolumeName(b.Volume) == source {
			return b.Volume
		}
	}
	return ""
}

func (v volumeNamer) exists(name string) bool {
	for n := range v.state.Nodes() {
		if o := n.Volume(name); o != nil && o.Namespaces.Allows(v.job.Namespace()) {
			return true
		}
	}
	return false
}

// onHost reports whether any node's configuration has the volume, whether or not it is available right now.
func (v volumeNamer) onHost(name string) bool {
	for n := range v.state.Nodes() {
		missing := strings.Fields(n.Attributes[api.AttributeMissingVolumes])
		if o := n.Volume(name); o != nil && o.Made == nil || slices.Contains(missing, name) {
			return true
		}
	}
	return false
}

// checkLeftData refuses the job if a stopped or purged job of its namespace has data under the same name. The job may
// be the old one under a new name, so only the user knows whether it should have that data.
func (v volumeNamer) checkLeftData(source string) error {
	namespace := v.job.Namespace()
	for _, b := range v.state.AllVolumeBindings() {
		if api.NamespaceOf(b.Job) != namespace || api.PlainVolumeName(b.Volume) != source {
			continue
		}
		if slices.ContainsFunc(v.state.VolumeBindingsOn(b.NodeID, b.Volume), func(b api.VolumeBinding) bool {
			j := v.state.Job(b.Job)
			return j != nil && !j.Stopped
		}) {
			continue
		}
		adopt := fmt.Sprintf("run 'cube volume release -yes -node %s %s'", b.NodeName,
			api.QualifiedName(namespace, b.Volume))
		node := b.NodeName
		if n := v.state.Node(b.NodeID); n == nil || n.Status == api.NodeDown {
			adopt = "bring that node back first"
			node = "<node>"
		}
		return api.Errorf(api.CodeConflict, "job %q left data in volume %s on node %s. To give it to job %q, %s. "+
			"To start empty, run 'cube volume create -node %s %s'. Then run the job again", b.Job, b.Volume, b.NodeName,
			v.job.Name, adopt, node, api.QualifiedName(namespace, v.job.OwnVolume(source)))
	}
	return nil
}

// mayTake reports whether the job may use a volume that was not made for it. That is so if a user created or released
// the volume and no other job waits for it, or if a user created it and all its writers ask to share it.
func (v volumeNamer) mayTake(n *api.Node, o *api.NodeVolume) bool {
	if !o.Namespaces.Allows(v.job.Namespace()) || api.IsEveryNodeVolume(o.Name) {
		return false
	}
	byHand := !api.HasOwnerInName(o.Name)
	free := len(v.state.VolumeBindingsOn(n.ID, o.Name)) == 0
	modes := writers(v.job, api.PlainVolumeName(o.Name))
	shared := false
	for _, j := range slices.AppendSeq(slices.Clone(v.earlier), v.state.Jobs()) {
		theirs := writers(j, o.Name)
		if len(theirs) == 0 || j.Stopped || j.VolumeOwner() == v.job.Name || j.Namespace() != v.job.Namespace() {
			continue
		}
		placed := len(slices.Collect(v.state.VolumeBindings(j.VolumeOwner(), o.Name))) > 0
		free = free && byHand && placed
		modes = append(modes, theirs...)
		shared = byHand
	}
	return free || shared && !slices.Contains(modes, api.AccessSingleWriter)
}

// writers returns the access mode of each task that writes to the volume.
func writers(j *api.Job, volume string) (modes []string) {
	for _, t := range j.Tasks {
		for _, r := range t.Volumes {
			if r.Source == volume && !r.Reads() {
				modes = append(modes, r.Access)
			}
		}
	}
	return modes
}

// newVolumes returns the volumes that the jobs need and that don't exist yet.
func newVolumes(s *fsm.Snapshot, jobs ...*api.Job) (out []api.NewVolume) {
	for _, j := range jobs {
		for _, t := range j.Tasks {
			for _, r := range t.Volumes {
				if !r.Creates() {
					continue
				}
				have := map[string]bool{} // by node ID
				for b := range s.VolumeBindings(j.VolumeOwner(), r.Source) {
					have[b.NodeID] = true
				}
				for n := range s.Nodes() {
					if n.Volume(r.Source) != nil {
						have[n.ID] = true
					}
				}
				each := r.Access == api.AccessSingleWriter && t.Count > 1
				if (len(have) == 0 || each && len(have) < int(t.Count)) &&
					!slices.ContainsFunc(out, func(v api.NewVolume) bool { return v.Name == r.Source }) {
					out = append(out, api.NewVolume{Name: r.Source, Task: t.Name, PerInstance: each || j.Type.EveryNode()})
				}
			}
		}
	}
	return out
}

package volumes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/fsm"
)

// namer decides which volume a submitted job means by a source. The decision is stored in the job, so that
// everything after the submission deals with unambiguous names.
type namer struct {
	state  *fsm.Snapshot
	job    *api.Job
	others []*api.Job // the jobs of the same submission whose own volumes are already named
}

// Name replaces each source in the submitted jobs with the name of the volume that it stands for. References to
// other jobs' volumes are resolved last, so that the order of the jobs doesn't matter.
func Name(state *fsm.Snapshot, jobs []*api.Job) error {
	if err := separateShared(state, jobs); err != nil {
		return err
	}
	type reference struct {
		job     *api.Job
		request *api.VolumeRequest
	}
	var references []reference
	for i, j := range jobs {
		namer := namer{state, j, jobs[:i]}
		names := map[string]string{}
		requests := cloneVolumeRequests(j)
		for _, r := range requests {
			if api.HasOwnerInName(r.Source) && r.Source != j.OwnVolume(api.PlainVolumeName(r.Source)) {
				references = append(references, reference{j, r})
			} else if name, err := namer.name(r.Source); err == nil {
				names[r.Source] = name
			} else {
				return err
			}
		}
		for _, r := range requests {
			r.Source = cmp.Or(names[r.Source], r.Source)
			r.Borrowed = false
		}
		if err := namer.claimOwn(names); err != nil {
			return err
		}
	}
	for _, r := range references {
		namer := namer{state, r.job, jobs}
		name, err := namer.nameOthers(r.request.Source)
		if err != nil {
			return err
		}
		r.request.Source = name
		r.request.Borrowed = !r.request.Reads() && name != namer.inUse(api.PlainVolumeName(name)) &&
			!namer.adopts(name)
	}
	for _, j := range jobs {
		if err := CheckNotAdopted(state, j); err != nil {
			return err
		}
		if err := checkSingleWriters(j); err != nil {
			return err
		}
		if slices.ContainsFunc(j.Tasks, func(t *api.Task) bool { return len(t.Mounts()) > 0 }) {
			if err := j.Validate(); err != nil { // Sources may have turned out to be the same volume, or another job's.
				return err
			}
		}
	}
	return nil
}

// claimOwn sets VolumeRequest.Bound, and refuses what only the job's own volumes allow. names has those as its values.
func (v namer) claimOwn(names map[string]string) error {
	named := slices.Collect(maps.Values(names))
	for _, t := range v.job.Tasks {
		for i := range t.Volumes {
			r := &t.Volumes[i]
			own := slices.Contains(named, r.Source)
			r.Bound = own && api.HasOwnerInName(r.Source) && !t.Writes(r.Source) && v.readsFirst(t, r.Source)
			switch {
			case (r.Seed != nil || r.Subpath != "") && v.onHost(r.Source):
				return api.Errorf(api.CodeInvalid, "job %q: volume %s comes from a node's configuration, so it can't have a seed or a subpath", v.job.Name, r.Source)
			case r.PerInstance && v.onHost(r.Source):
				return api.Errorf(api.CodeInvalid, "job %q: volume %s comes from a node's configuration, so it can't have per_instance", v.job.Name, r.Source)
			case r.Seed != nil && !own:
				return api.Errorf(api.CodeInvalid, "job %q: volume %s belongs to another job, so it can't have a seed",
					v.job.Name, r.Source)
			}
		}
	}
	return nil
}

// readsFirst reports whether a task would wait in vain for a writer to create the volume.
func (v namer) readsFirst(reader *api.Task, volume string) bool {
	first := v.needsNoWriter(volume)
	for _, t := range v.job.Tasks {
		for _, r := range t.Volumes {
			switch {
			case r.Source != volume || r.Reads():
			case r.Access == api.AccessSingleWriter && (t.Count > 1 || t.Scale != nil):
				return false // There are several volumes with this name.
			case slices.Contains(v.job.WithDependencies(t.Name), reader.Name):
				first = true
			}
		}
	}
	return first
}

// needsNoWriter reports whether the volume is the job's own even if no task writes to it. Otherwise, a reader waits for
// a volume that somebody else provides.
func (v namer) needsNoWriter(source string) bool {
	return v.job.Together || v.job.SeedOf(source).Source != ""
}

// CheckNotAdopted refuses a job that returns to its volume after the user has handed that volume to another job.
func CheckNotAdopted(state *fsm.Snapshot, j *api.Job) error {
	for _, t := range j.Tasks {
		for _, r := range t.Volumes {
			if !r.Creates() || r.Borrowed {
				continue
			}
			owners := slices.DeleteFunc(state.AllVolumeBindings(), func(b api.VolumeBinding) bool {
				return b.Volume != r.Source || b.Borrowed || api.NamespaceOf(b.Job) != j.Namespace()
			})
			own := func(b api.VolumeBinding) bool { return b.Job == j.VolumeOwner() }
			if len(owners) > 0 && !slices.ContainsFunc(owners, own) {
				return api.Errorf(api.CodeConflict, "job %q: volume %s now belongs to job %q. To start empty, choose another source. To take it back, stop that job and run 'cube volume release -node %s %s'",
					j.Name, r.Source, owners[0].Job, owners[0].NodeName, api.QualifiedName(j.Namespace(), r.Source))
			}
		}
	}
	return nil
}

// checkSingleWriters refuses tasks that name the same created volume without agreeing to share it. Whether they got one
// directory or two would depend on where they are placed.
func checkSingleWriters(j *api.Job) error {
	first := map[string]string{} // task by volume
	for _, t := range j.Tasks {
		for _, r := range t.Volumes {
			if !r.Creates() || r.Reads() {
				continue
			}
			if o := first[r.Source]; o != "" && o != t.Name &&
				slices.Contains(writers(j, r.Source), api.AccessSingleWriter) {
				return api.Errorf(api.CodeInvalid, `job %q: tasks %s and %s both write to volume %s. Give each its own source, or set access = "multi-writer" in both to share it`,
					j.Name, o, t.Name, api.PlainVolumeName(r.Source))
			}
			first[r.Source] = t.Name
		}
	}
	return nil
}

// cloneVolumeRequests gives the job its own copy of its volume requests, and returns them so that they can be changed.
func cloneVolumeRequests(j *api.Job) (requests []*api.VolumeRequest) {
	for i, t := range j.Tasks {
		if len(t.Volumes) == 0 {
			continue
		}
		clone := *t
		clone.Volumes = slices.Clone(t.Volumes)
		j.Tasks[i] = &clone
		for k := range clone.Volumes {
			requests = append(requests, &clone.Volumes[k])
		}
	}
	return requests
}

// name resolves a source that doesn't refer to another job.
func (v namer) name(source string) (string, error) {
	own := v.job.OwnVolume(api.PlainVolumeName(source))
	if source != api.PlainVolumeName(source) { // It is already complete.
		return source, nil
	}
	switch name := v.inUse(source); {
	case name != "":
		return name, nil
	case v.exists(own):
		return own, nil
	case v.onHost(source):
		return source, v.checkLeftOnHost(source)
	case len(writers(v.job, source)) == 0 && !v.needsNoWriter(source):
		return v.unowned(source), v.checkReader(source)
	}
	withData, empty := v.adoptable(source)
	if len(withData) == 0 {
		return cmp.Or(empty, own), v.checkLeftData(source)
	}
	return withData[0], v.checkOneCandidate(source, withData)
}

// adoptable returns the names of the volumes with data that the job may take, and that of an empty one or "".
func (v namer) adoptable(source string) (withData []string, empty string) {
	for n := range v.state.Nodes() {
		for i := range n.Volumes {
			switch o := &n.Volumes[i]; {
			case api.PlainVolumeName(o.Name) != source || !v.mayTake(n, o):
			case o.Empty:
				empty = cmp.Or(empty, o.Name)
			case !slices.Contains(withData, o.Name):
				withData = append(withData, o.Name)
			}
		}
	}
	return withData, empty
}

// adopts reports whether the job takes over the volume that it names in full, because its owner has released it.
func (v namer) adopts(name string) bool {
	released, _ := v.adoptable(api.PlainVolumeName(name))
	current := v.state.Job(v.job.Name)
	return slices.Contains(released, name) && (current == nil || len(writers(current, name)) == 0)
}

// checkOneCandidate refuses a job that could be the successor of several others. A guess could swap their databases.
func (v namer) checkOneCandidate(source string, released []string) error {
	all := slices.Clone(released)
	for _, b := range v.leftData(source) {
		all = append(all, b.Volume)
	}
	slices.Sort(all)
	if all = slices.Compact(all); len(all) == 1 {
		return v.checkLeftData(source)
	}
	return api.Errorf(api.CodeConflict, "job %q: several unused volumes have data under the name %s: %s. To take over one that is released, give its full name, as in source = %q. To start empty, run 'cube volume create -node <node> %s'", v.job.Name, source, brief.List(all, 5), slices.Max(released),
		api.QualifiedName(v.job.Namespace(), v.job.OwnVolume(source)))
}

// unowned returns the name of the volume that a user has created, or would create, under a plain name.
func (v namer) unowned(source string) string {
	if v.exists(source) { // It came from a node's configuration, and was moved or restored.
		return source
	}
	return api.VolumeNameIn(v.job.Namespace(), source)
}

// nameOthers resolves a source that names another job's volume, which is how jobs share a volume. The result differs
// from source if that job uses a volume that it adopted or that a user created.
func (v namer) nameOthers(source string) (string, error) {
	plain, name := api.PlainVolumeName(source), ""
	if v.exists(source) || v.inUse(plain) == source ||
		len(slices.Collect(v.state.VolumeBindings(v.job.VolumeOwner(), source))) > 0 {
		name = source
	}
	for _, j := range v.neighbors() {
		// The namespace is optional, so that one task file works in all of them.
		if j.OwnVolume(plain) == source || plain+"_"+api.ShortName(j.Name) == source {
			name = cmp.Or(writtenAs(j, plain), name)
		}
	}
	if name == "" { // Don't let a job create volumes under a name that is meant for another job.
		return "", api.Errorf(api.CodeInvalid, "job %q: namespace %s has no volume %s: see 'cube volume list'",
			v.job.Name, v.job.Namespace(), source)
	}
	mine := writers(v.job, source)
	for _, j := range v.neighbors() {
		theirs := writers(j, name)
		if len(mine) > 0 && len(theirs) > 0 && !j.Stopped &&
			slices.ContainsFunc(append(theirs, mine...), func(m string) bool { return m != api.AccessMultiWriter }) {
			return "", api.Errorf(api.CodeConflict, `job %q: job %q writes to volume %s. To share it, set read_only = true, or set access = "multi-writer" in both jobs`, v.job.Name, j.Name, source)
		}
	}
	return name, nil
}

// inUse returns the volume that the job already uses for source, or "" if there is none or it is borrowed.
func (v namer) inUse(source string) string {
	if current := v.state.Job(v.job.Name); current != nil {
		for _, t := range current.Tasks {
			for _, r := range t.Volumes {
				if r.Borrowed {
					continue
				}
				if api.PlainVolumeName(r.Source) == source && (r.Creates() ||
					(current.Type.EveryNode() && !r.Reads())) {
					return r.Source
				}
				if r.Source == source && len(writers(v.job, source)) == 0 {
					return source
				}
			}
		}
	}
	for _, b := range v.state.AllVolumeBindings() {
		retyped := v.job.Type.EveryNode() && api.HasOwnerInName(b.Volume) // Every node would get an empty copy.
		if b.Job == v.job.VolumeOwner() && !b.Borrowed && api.PlainVolumeName(b.Volume) == source && !retyped {
			return b.Volume
		}
	}
	return ""
}

// neighbors returns the other jobs of the namespace, including those in this submission.
func (v namer) neighbors() []*api.Job {
	return slices.DeleteFunc(slices.AppendSeq(slices.Clone(v.others), v.state.Jobs()), func(j *api.Job) bool {
		resubmitted := slices.ContainsFunc(v.others, func(e *api.Job) bool { return e.Name == j.Name && e != j })
		return resubmitted || j.Parent != "" || j.Name == v.job.Name || j.Namespace() != v.job.Namespace()
	})
}

// checkReader refuses a job that would read another job's volume, or wait forever for one, because of a common name.
func (v namer) checkReader(source string) error {
	for _, j := range v.neighbors() {
		if name := writtenAs(j, source); name == v.unowned(source) || (name != "" && !v.exists(v.unowned(source))) {
			return api.Errorf(api.CodeConflict, "job %q: volume %s belongs to job %q. To read it, set source = %q",
				v.job.Name, source, j.Name, source+"_"+api.ShortName(j.Name))
		}
	}
	return nil
}

// checkLeftOnHost is checkLeftData for a host volume. A job that shares the volume expects other jobs' data in it.
func (v namer) checkLeftOnHost(source string) error {
	if v.job.Type.EveryNode() || !slices.Contains(writers(v.job, source), api.AccessSingleWriter) {
		return nil
	}
	return v.checkLeftData(source)
}

func (v namer) exists(name string) bool {
	for n := range v.state.Nodes() {
		if o := n.Volume(name); o != nil && o.Namespaces.Allows(v.job.Namespace()) {
			return true
		}
	}
	return false
}

// onHost reports whether any node's configuration has the volume, whether or not it is available right now.
func (v namer) onHost(name string) bool {
	for n := range v.state.Nodes() {
		missing := strings.Fields(n.Attributes[api.AttributeMissingVolumes])
		if o := n.Volume(name); (o != nil && o.Made == nil) || slices.Contains(missing, name) {
			return true
		}
	}
	return false
}

// leftData returns the bindings to the data that stopped and purged jobs of the namespace have under the name.
func (v namer) leftData(source string) []api.VolumeBinding {
	running := func(b api.VolumeBinding) bool {
		j := v.state.Job(b.Job)
		return j != nil && !j.Stopped
	}
	return slices.DeleteFunc(v.state.AllVolumeBindings(), func(b api.VolumeBinding) bool {
		return b.Borrowed || b.Job == v.job.VolumeOwner() || api.NamespaceOf(b.Job) != v.job.Namespace() ||
			api.PlainVolumeName(b.Volume) != source ||
			slices.ContainsFunc(v.state.VolumeBindingsOn(b.NodeID, b.Volume), running)
	})
}

// checkLeftData refuses the job if there is leftData. The job may be the old one under a new name, so only the user
// knows whether it should have that data.
func (v namer) checkLeftData(source string) error {
	namespace, left := v.job.Namespace(), v.leftData(source)
	if len(left) == 0 {
		return nil
	}
	b := left[0]
	adopt := fmt.Sprintf("run 'cube volume release -node %s %s'", b.NodeName, api.QualifiedName(namespace, b.Volume))
	node := b.NodeName
	if n := v.state.Node(b.NodeID); n == nil || n.Status == api.NodeDown {
		adopt = "bring that node back first"
		node = "<node>"
	}
	if slices.ContainsFunc(left, func(o api.VolumeBinding) bool { return o.Volume != b.Volume }) {
		adopt += ". Other jobs also left data under that name: see 'cube volume list'"
	}
	return api.Errorf(api.CodeConflict, "job %q left data in volume %s on node %s. To give it to job %q, %s. To start empty, run 'cube volume create -node %s %s'. Then run the job again", b.Job, b.Volume, b.NodeName,
		v.job.Name, adopt, node, api.QualifiedName(namespace, v.job.OwnVolume(source)))
}

// mayTake reports whether the job may use a volume that was not made for it. That is so if a user created or released
// the volume, and no other job could end up in it.
func (v namer) mayTake(n *api.Node, o *api.NodeVolume) bool {
	if !o.Namespaces.Allows(v.job.Namespace()) || api.IsEveryNodeVolume(o.Name) ||
		slices.Contains(n.ReplacedVolumes, o.Name) || len(v.state.VolumeBindingsOn(n.ID, o.Name)) > 0 {
		return false
	}
	// If a user created the name on several nodes, the scheduler keeps single writers apart.
	keptApart := !api.HasOwnerInName(o.Name) && !v.job.Type.EveryNode() &&
		!slices.ContainsFunc(writers(v.job, o.Name), func(mode string) bool { return mode != api.AccessSingleWriter })
	for _, j := range v.neighbors() {
		uses := slices.ContainsFunc(j.Tasks, func(t *api.Task) bool {
			return slices.ContainsFunc(t.Volumes, func(r api.VolumeRequest) bool { return r.Source == o.Name })
		})
		placed := len(slices.Collect(v.state.VolumeBindings(j.Name, o.Name))) > 0
		// Readers that follow a released volume have asked for it by its full name.
		follows := api.HasOwnerInName(o.Name) && len(writers(j, o.Name)) == 0
		if uses && !j.Stopped && !follows && !(keptApart && placed) {
			return false
		}
	}
	return true
}

// writtenAs returns the volume that a stored job writes to under the given plain name, or "" if there is none.
// The job's own volume comes before one that it borrows.
func writtenAs(j *api.Job, plain string) (name string) {
	for _, t := range j.Tasks {
		for _, r := range t.Volumes {
			if api.PlainVolumeName(r.Source) == plain && !r.Reads() && (name == "" || !r.Borrowed) {
				name = r.Source
			}
		}
	}
	return name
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

// ToCreate returns the volumes that the jobs need and that don't exist yet, or that they take over.
func ToCreate(s *fsm.Snapshot, jobs ...*api.Job) (out []api.NewVolume) {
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
				adopted := len(have) == 0 && !r.Borrowed && r.Source != j.OwnVolume(api.PlainVolumeName(r.Source))
				for n := range s.Nodes() {
					if n.Volume(r.Source) != nil {
						have[n.ID] = true
					}
				}
				each := r.Access == api.AccessSingleWriter && t.Count > 1
				if (adopted || len(have) == 0 || (each && len(have) < int(t.Count))) &&
					!slices.ContainsFunc(out, func(v api.NewVolume) bool { return v.Name == r.Source }) {
					each = each || j.Type.EveryNode()
					out = append(out, api.NewVolume{Name: r.Source, Task: t.Name, PerInstance: each,
						Adopted: adopted && len(have) > 0, Seed: j.SeedOf(r.Source).Source})
				}
			}
		}
	}
	return out
}

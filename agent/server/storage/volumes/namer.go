package volumes

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"cube/api"
	"cube/api/wording"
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
	references := make([][]*api.VolumeRequest, len(jobs))
	for i, j := range jobs {
		var err error
		references[i], err = namer{state, j, jobs[:i]}.nameAll(cloneVolumeRequests(j))
		if err != nil {
			return err
		}
	}
	for i, j := range jobs {
		for _, r := range references[i] {
			if err := (namer{state, j, jobs}).borrow(r); err != nil {
				return err
			}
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

// NameAdded names the volumes that were added to the jobs after Name, for the VOLUME instructions of their images.
func NameAdded(state *fsm.Snapshot, jobs []*api.Job) {
	for _, j := range jobs {
		for _, r := range cloneVolumeRequests(j) {
			if r.Declared != "" {
				continue
			}
			r.Declared, r.Kind = r.Source, j.OwnVolumeKind()
			r.Source = j.OwnVolume(r.Declared)
			if used := (namer{state, j, nil}).inUse(r.Declared); used.kind == r.Kind {
				r.Source = used.name
			}
		}
	}
}

// meaning is what a source stands for.
type meaning struct {
	name string
	kind api.VolumeKind
}

// nameAll names the job's requests, and returns those that refer to another job.
func (v namer) nameAll(requests []*api.VolumeRequest) (references []*api.VolumeRequest, _ error) {
	meanings := make([]meaning, len(requests))
	for i, r := range requests { // Each decision needs the other sources as they were submitted.
		var err error
		meanings[i], err = v.name(r)
		if err != nil {
			return nil, err
		}
	}
	for i, r := range requests {
		r.Declared = r.AsDeclared()
		r.Source, r.Kind = meanings[i].name, meanings[i].kind
		r.Slot = 0
		if r.Kind == api.VolumeBorrowed {
			references = append(references, r)
		}
	}
	return references, v.claimOwn()
}

// claimOwn sets VolumeRequest.Bound, and refuses what only the job's own volumes allow.
func (v namer) claimOwn() error {
	for _, t := range v.job.Tasks {
		for i := range t.Volumes {
			r := &t.Volumes[i]
			r.Bound = r.Own() && !t.Writes(r.Source) && v.readsFirst(t, r.Source)
			seedOrSubpath := r.Seed != nil || r.Subpath != ""
			switch {
			case seedOrSubpath && v.onHost(r.Source):
				return api.Errorf(api.CodeInvalid, "job %q: volume %s comes from a node's configuration, so it can't have a seed or a subpath", v.job.Name, r.Source)
			case r.Seed != nil && r.Kind == api.VolumeBorrowed:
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
	for t, r := range v.job.WrittenVolumes() {
		if r.Source != volume {
			continue
		}
		severalInstances := t.Count > 1 || t.Scale != nil
		switch {
		case r.Access == api.AccessSingleWriter && severalInstances:
			return false // Each instance has its own volume.
		case slices.Contains(v.job.WithDependencies(t.Name), reader.Name):
			first = true
		}
	}
	return first
}

// needsNoWriter reports whether the volume is the job's own even if no task writes to it. Otherwise, a reader waits for
// a volume that somebody else provides.
func (v namer) needsNoWriter(source string) bool {
	return v.job.Together || v.job.IsCompose() || v.job.SeedOf(source).Source != ""
}

// checkSingleWriters refuses tasks that name the same created volume without agreeing to share it. Whether they got one
// directory or two would depend on where they are placed.
func checkSingleWriters(j *api.Job) error {
	first := map[string]string{} // task by volume
	for t, r := range j.WrittenVolumes() {
		if !r.CreatesIfMissing() {
			continue
		}
		o := first[r.Source]
		hasOtherWriter := o != "" && o != t.Name
		if hasOtherWriter && slices.Contains(writers(j, r.Source), api.AccessSingleWriter) {
			return api.Errorf(api.CodeInvalid, `job %q: tasks %s and %s both write to volume %s. Give each its own source, or set access = "multi-writer" in both to share it`,
				j.Name, o, t.Name, r.AsDeclared())
		}
		first[r.Source] = t.Name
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

// name decides what a request means. Nothing here gives a job data that another job has written.
func (v namer) name(r *api.VolumeRequest) (meaning, error) {
	source := r.Source
	if owner := v.state.OwnVolume(source).Owner; owner != "" && owner != v.job.Name {
		return meaning{source, api.VolumeBorrowed}, nil
	}
	own := meaning{v.job.OwnVolume(source), v.job.OwnVolumeKind()}
	used := v.inUse(source)
	switch {
	case used.name != "":
		return used, nil
	case api.CheckName(source) != nil:
		return v.resolveFullName(source), nil
	case r.PerInstance || v.exists(own.name):
		return own, nil
	case v.onHost(source):
		return meaning{name: source}, nil
	case len(writers(v.job, source)) == 0 && !v.needsNoWriter(source):
		return meaning{name: v.offered(source)}, v.checkReader(source)
	case v.mayTake(source):
		return meaning{name: v.offered(source)}, nil
	}
	return own, nil
}

// resolveFullName is like name for a source that is spelled as a volume's whole name.
func (v namer) resolveFullName(source string) meaning {
	asked, _ := api.AskedVolume("", source) // The job's validation has checked the name.
	switch {
	case asked.Label.Owner == "" || v.onHost(source):
		return meaning{name: source}
	case v.job.OwnVolume(asked.Label.Source) == source:
		return meaning{source, v.job.OwnVolumeKind()}
	}
	return meaning{source, api.VolumeBorrowed}
}

// offered returns the name of the directory that a user has created, or would create, under a plain name.
func (v namer) offered(source string) string {
	if v.exists(source) { // It came from a node's configuration, and was moved or restored.
		return source
	}
	return api.OfferedVolume(v.job.Namespace(), source)
}

// borrow names a request for another job's volume, which is how jobs share a volume.
func (v namer) borrow(r *api.VolumeRequest) error {
	source, namespace := r.Source, v.job.Namespace()
	row := v.state.OwnVolume(source)
	ownedInNamespace := row.ID != "" && api.NamespaceOf(row.Owner) == namespace
	known := v.exists(source) || ownedInNamespace
	for _, j := range v.neighbors() {
		for o := range ownRequests(j) {
			// The namespace is optional, so that one task file works in all of them.
			names := []string{o.Source, j.OwnVolume(o.AsDeclared()), o.AsDeclared() + "_" + api.ShortName(j.Name)}
			if !slices.Contains(names, source) {
				continue
			}
			if o.Own() || !o.Reads() {
				known = true
				r.Source = o.Source
			}
		}
	}
	if !known {
		return api.Errorf(api.CodeInvalid, "job %q: namespace %s has no volume %s: see 'cube volume list'",
			v.job.Name, namespace, source)
	}
	return v.checkSharing(r)
}

func (v namer) checkSharing(r *api.VolumeRequest) error {
	if r.Reads() {
		return nil
	}
	owner := v.state.OwnVolume(r.Source).Owner
	ownerAgrees := false
	for _, j := range v.neighbors() {
		modes := writers(j, r.Source)
		if len(modes) == 0 || j.Stopped {
			continue
		}
		if slices.ContainsFunc(modes, func(mode string) bool { return !v.job.SharesWrites(r.Access, j, mode) }) {
			return api.Errorf(api.CodeConflict, `job %q: job %q writes to volume %s. To share it, set read_only = true, or set access = "multi-writer" in both jobs`, v.job.Name, j.Name, r.Declared)
		}
		ownerAgrees = ownerAgrees || j.Name == owner
	}
	if owner != "" && !ownerAgrees && r.Access != api.AccessMultiWriter {
		return api.Errorf(api.CodeConflict, "job %q: volume %s belongs to job %q. To take it over, run 'cube volume handover %[2]s %[1]s'", v.job.Name, r.Source, owner)
	}
	return nil
}

// ownRequests yields the requests of a job that don't refer to another job. j may be nil.
func ownRequests(j *api.Job) iter.Seq[api.VolumeRequest] {
	return func(yield func(api.VolumeRequest) bool) {
		for _, t := range cmp.Or(j, &api.Job{}).Tasks {
			for _, r := range t.Volumes {
				if r.Kind != api.VolumeBorrowed && !yield(r) {
					return
				}
			}
		}
	}
}

// inUse returns the volume that the job already has for a source, or the zero value. One with data comes first.
func (v namer) inUse(source string) (found meaning) {
	current := v.requested(source)
	for b := range v.state.VolumeBindings(v.job.Name, "") {
		perSlotOrNode := b.Label.Kind == api.VolumeOwn && (b.Label.Slot > 0 || v.job.Type.EveryNode())
		if b.Borrowed || perSlotOrNode {
			continue
		}
		switch {
		case b.Volume == current.name:
			return current
		case b.Volume == source || b.Label.Source == source:
			found = cmp.Or(found, meaning{b.Volume, b.Label.Kind})
		}
	}
	if current.kind == api.VolumeOffered && !v.job.Type.EveryNode() && len(writers(v.job, source)) > 0 {
		return found // It has never written there, or has released the directory.
	}
	return cmp.Or(found, current)
}

// requested returns what the job's current version means by a source, or the zero value.
func (v namer) requested(source string) meaning {
	for r := range ownRequests(v.state.Job(v.job.Name)) {
		if r.AsDeclared() == source || r.Source == source {
			return meaning{r.Source, r.Kind}
		}
	}
	return meaning{}
}

// neighbors returns the other jobs of the namespace, including those in this submission.
func (v namer) neighbors() []*api.Job {
	all := slices.AppendSeq(slices.Clone(v.others), v.state.Jobs())
	return slices.DeleteFunc(all, func(j *api.Job) bool {
		resubmitted := slices.ContainsFunc(v.others, func(e *api.Job) bool { return e.Name == j.Name && e != j })
		otherJobHere := j.Name != v.job.Name && j.Namespace() == v.job.Namespace()
		return resubmitted || j.Parent != "" || !otherJobHere
	})
}

// checkReader refuses a job that would read another job's volume, or wait forever for one, because of a common name.
func (v namer) checkReader(source string) error {
	for _, j := range v.neighbors() {
		for r := range ownRequests(j) {
			if r.AsDeclared() != source || r.Reads() {
				continue
			}
			if offered := v.offered(source); r.Source == offered || !v.exists(offered) {
				return api.Errorf(api.CodeConflict, "job %q: volume %s belongs to job %q. To read it, set source = %q",
					v.job.Name, source, j.Name, source+"_"+api.ShortName(j.Name))
			}
		}
	}
	return nil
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
		o := n.Volume(name)
		configured := o != nil && o.IsConfigured()
		if configured || slices.Contains(missing, name) {
			return true
		}
	}
	return false
}

// mayTake reports whether a user has created a directory for a source, which no job has written to or could end up in.
func (v namer) mayTake(source string) bool {
	name, free := v.offered(source), false
	for n := range v.state.Nodes() {
		o := n.Volume(name)
		if o == nil {
			continue
		}
		if o.Namespaces.Allows(v.job.Namespace()) {
			free = free || o.State == ""
		}
	}
	// If the name exists on several nodes, the scheduler keeps single writers apart.
	isShared := func(mode string) bool { return mode != api.AccessSingleWriter }
	keptApart := !v.job.Type.EveryNode() && !slices.ContainsFunc(writers(v.job, source), isShared)
	mayEndUpThere := func(j *api.Job) bool {
		uses := slices.ContainsFunc(slices.Collect(ownRequests(j)),
			func(r api.VolumeRequest) bool { return r.Source == name })
		placed := len(slices.Collect(v.state.VolumeBindings(j.Name, name))) > 0
		staysElsewhere := keptApart && placed
		return uses && !j.Stopped && !staysElsewhere
	}
	return free && !slices.ContainsFunc(v.neighbors(), mayEndUpThere)
}

// writers returns the access mode of each task that writes to the volume.
func writers(j *api.Job, volume string) (modes []string) {
	for _, r := range j.WrittenVolumes() {
		if r.Source == volume {
			modes = append(modes, r.Access)
		}
	}
	return modes
}

// ToCreate returns the volumes that the jobs need and that don't exist yet.
func ToCreate(s *fsm.Snapshot, jobs ...*api.Job) (out []api.NewVolume) {
	for _, j := range jobs {
		for _, t := range j.Tasks {
			for i, r := range t.Volumes {
				listed := slices.ContainsFunc(out, func(v api.NewVolume) bool { return v.Name == r.Source })
				if listed || !(namer{s, j, nil}).isNewInAnySlot(t, i) {
					continue
				}
				perSlot := t.Count > 1 && t.ForSlot(1).Volumes[i].Slot > 0
				v := api.NewVolume{Name: r.Source, Seed: j.SeedOf(r.Source).Source,
					PerInstance: perSlot || j.Type.EveryNode(), InTrash: isInTrash(s, j, r.Source)}
				shared := slices.ContainsFunc(j.Tasks, func(o *api.Task) bool { return o != t && o.Uses(r.Source) })
				if !shared || v.PerInstance {
					v.Task = t.Name
				}
				out = append(out, v)
			}
		}
	}
	return out
}

func isInTrash(s *fsm.Snapshot, j *api.Job, volume string) bool {
	isCopy := func(t api.TrashedCopy) bool { return t.Volume == volume && t.Label.Owner == j.VolumeOwner() }
	for n := range s.Nodes() {
		if slices.ContainsFunc(n.Trash, isCopy) {
			return true
		}
	}
	return false
}

// isNewInAnySlot reports whether an instance of t gets a new volume for the request with the given index.
func (v namer) isNewInAnySlot(t *api.Task, request int) bool {
	for slot := range uint32(max(t.Count, 1)) {
		r := t.ForSlot(slot).Volumes[request]
		if v.isNew(r) {
			return true
		}
		if r.Slot != slot {
			break // All slots have the same volume.
		}
	}
	return false
}

func (v namer) isNew(r api.VolumeRequest) bool {
	if r.Kind == api.VolumePerNode {
		return r.CreatesIfMissing() && !v.exists(r.Source)
	}
	return r.CreatesIfMissing() && new(v.state.OwnVolume(r.Source)).Home() == nil
}

// SameNameNotices returns a notice for each volume that a new job will create although another job in the namespace
// already has a volume with the same source.
func SameNameNotices(s *fsm.Snapshot, j *api.Job) (notices []api.Problem) {
	if s.Job(j.Name) != nil {
		return nil
	}
	for r := range ownRequests(j) {
		if r.Kind != api.VolumeOwn || !(namer{s, j, nil}).isNew(r) {
			continue
		}
		var likeliest *api.Volume
		for _, v := range s.Volumes() {
			namesake := v.Source == r.AsDeclared() && v.Slot == 0 && api.NamespaceOf(v.Owner) == j.Namespace()
			if !namesake || v.Kind == api.VolumePerNode || v.Home() == nil {
				continue
			}
			owner := s.Job(v.Owner)
			ownerStopped := owner == nil || owner.Stopped
			if likeliest == nil || ownerStopped {
				likeliest = &v
			}
		}
		if likeliest != nil {
			notices = append(notices, wording.StartsBeside(j.Name, r.Source, likeliest))
		}
	}
	return notices
}

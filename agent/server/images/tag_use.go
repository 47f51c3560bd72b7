package images

import (
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// tagUse is a field of a submitted job that names a tag without a digest.
type tagUse struct {
	job   *api.Job
	task  *api.Task
	image *string

	state     tagState
	pin       string // the digest or local pin that the job has for the tag so far, if any
	keepsData bool
}

// tagState says what a job has under a tag before the submission.
type tagState int

const (
	// tagNew means that the job has no image to keep.
	tagNew tagState = iota
	// tagLocal means that the job has a local pin. To a registry, the tag is new.
	tagLocal
	// tagPinned means that the job has a digest.
	tagPinned
	// tagUnreleased means that the job has a digest that has never run. It waits for the release step of another task.
	tagUnreleased
	// tagUnpinned means that the current version runs whatever its node has under the tag.
	tagUnpinned
	// tagUnpinnedUnchanged is like tagUnpinned, and the submission only replaces the instances if it adds a digest.
	tagUnpinnedUnchanged
)

func newTagUse(snapshot *fsm.Snapshot, j *api.Job, t *api.Task, image *string, tag string) *tagUse {
	u := &tagUse{job: j, task: t, image: image, keepsData: keepsData(snapshot, j, t)}
	u.state, u.pin = tagHistory(snapshot, j, t, tag)
	return u
}

// keepsData reports whether a submitted task keeps data.
func keepsData(snapshot *fsm.Snapshot, j *api.Job, t *api.Task) bool {
	if t.KeepsData() {
		return true
	}
	// SettleVolumes adds the automatic volumes later, so only the current version shows them.
	current := snapshot.Job(j.Name)
	if !j.AutoVolumes || current == nil {
		return false
	}
	old := current.Task(t.Name)
	return old != nil && old.KeepsData()
}

// tagHistory returns the state and the pin of the tag in the newest version that uses it. It looks back as far as the
// last stable version, so that correcting a mistyped tag doesn't upgrade a database.
func tagHistory(snapshot *fsm.Snapshot, j *api.Job, t *api.Task, tag string) (_ tagState, pin string) {
	for i, v := range snapshot.Versions(j.Name) {
		stored, pin := pinIn(v, t, tag)
		if stored == nil {
			if v.Stable {
				break
			}
			continue
		}
		if pin != "" {
			return pinState(v, t, pin), pin
		}
		// An older version no longer runs, and a version with NoHost may not run a node's image.
		if i > 0 || v.NoHost {
			break
		}
		if hasInstancesToKeep(snapshot, v, stored, t) && sameInstance(v, stored, t) {
			return tagUnpinnedUnchanged, ""
		}
		return tagUnpinned, ""
	}
	return tagNew, ""
}

// pinState returns the state of a pin that version v has for the task's tag.
func pinState(v *api.Job, t *api.Task, pin string) tagState {
	if api.IsLocalPin(pin) {
		return tagLocal
	}
	held := slices.ContainsFunc(v.Holds, func(h api.ReleaseHold) bool { return h.Code == pin })
	if held && !v.AwaitsRelease(t.Name) {
		return tagUnreleased
	}
	return tagPinned
}

// hasInstancesToKeep reports whether a new digest would restart the task, or make a batch job run again.
func hasInstancesToKeep(snapshot *fsm.Snapshot, current *api.Job, stored, submitted *api.Task) bool {
	if current.Stopped {
		return false
	}
	for row := range snapshot.JobRows(current.Name) {
		if row.Task == submitted.Name && row.Phase == api.PhaseRunning {
			return true
		}
	}
	return current.MayComplete(stored) && !current.Launches()
}

// pinIn returns a task of the version that has the tag and task's driver, and its digest. It prefers task's name.
func pinIn(v *api.Job, task *api.Task, tag string) (*api.Task, string) {
	tasks := v.Tasks
	if own := v.Task(task.Name); own != nil {
		tasks = append([]*api.Task{own}, tasks...)
	}
	for _, t := range tasks {
		for _, image := range t.ImageNames() {
			if known, digest := api.SplitPin(*image); known == tag && t.Driver == task.Driver {
				return t, digest
			}
		}
	}
	return nil, ""
}

// sameInstance compares a stored task with a submitted one, which lacks digests, encryption, versions of secrets and
// the volumes and ports of Job.AutoVolumes.
func sameInstance(v *api.Job, stored, submitted *api.Task) bool {
	plain := func(t api.Task) *api.Task {
		t.Volumes = slices.DeleteFunc(slices.Clone(t.Volumes), func(r api.VolumeRequest) bool { return r.PerInstance })
		t.Ports = slices.DeleteFunc(slices.Clone(t.Ports), stored.ImageExposes)
		t.Parts = slices.Clone(t.Parts)
		for _, image := range t.ImageNames() {
			if tag, _ := api.SplitPin(*image); tag != "" {
				*image = tag
			}
		}
		j := &api.Job{Name: v.Name, Tasks: []*api.Task{&t}}
		return j.WithSecretVersions(v.SecretVersions()).Redacted().Tasks[0]
	}
	return api.SameInstance(plain(*stored), plain(*submitted))
}

// digest returns the registry's digest that the job has for the tag so far, or "".
func (u *tagUse) digest() string {
	if u.state == tagLocal {
		return ""
	}
	return u.pin
}

// localPin returns the local pin that the job has for the tag so far, or "".
func (u *tagUse) localPin() string {
	if u.state != tagLocal {
		return ""
	}
	return u.pin
}

func (u *tagUse) runsUnpinned() bool {
	return u.state == tagUnpinned || u.state == tagUnpinnedUnchanged
}

// newToRegistry reports whether the job has no image that it could keep instead of the registry's.
func (u *tagUse) newToRegistry() bool { return u.state == tagNew || u.state == tagLocal }

func (u *tagUse) query() model.TagQuery {
	return model.TagQuery{JobImage: model.JobImage{Image: *u.image, Job: u.job.Name}, Driver: u.task.Driver,
		NoHost: u.job.NoHost}
}

// asksRegistry reports whether to look the tag up in its registry. It avoids needless lookups, because registries limit
// requests, and the web editor asks for a plan whenever its user pauses.
func (u *tagUse) asksRegistry(pull api.PullPolicy, p Purpose) bool {
	if u.newToRegistry() || u.losesNodeImage() {
		return pull != api.PullNone || p.resolvesNewTags()
	}
	if pull == api.PullDefault {
		return u.task.Pull != api.PullMissing
	}
	return pull == api.PullAll
}

// keepsImage reports whether the use stays with the image that it has, instead of taking the registry's.
func (u *tagUse) keepsImage(l lookup, pull api.PullPolicy) bool {
	if pull == api.PullAll || u.newToRegistry() {
		return false
	}
	if u.losesNodeImage() { // A stranger may own the same name on Docker Hub.
		return true
	}
	if pull == api.PullNone || u.task.Pull == api.PullMissing { // The user wants no update.
		return true
	}
	if l.digest == "" { // There is nothing to update to.
		return true
	}
	if u.keepsData && u.task.Pull != api.PullAlways { // A database must not be upgraded by accident.
		return true
	}
	// If the instances already run the registry's image, a digest would restart them for nothing.
	return u.state == tagUnpinnedUnchanged && !l.outdated
}

// chooseDigest returns the digest for u, or "" to leave it unpinned. uses are all uses of the tag, including u.
//
// If some of them keep their image, the others follow one of those. Otherwise, a worker would get code whose release
// step hasn't run. A digest that still waits for its release step is the last choice.
func (u *tagUse) chooseDigest(uses []*tagUse, l lookup, pull api.PullPolicy) string {
	keeping := slices.DeleteFunc(slices.Clone(uses), func(other *tagUse) bool { return !other.keepsImage(l, pull) })
	if len(keeping) == 0 {
		return l.digest
	}
	unreleased := func(other *tagUse) bool { return other.state == tagUnreleased }
	released := slices.DeleteFunc(slices.Clone(keeping), unreleased)
	if len(released) == 0 {
		return keeping[len(keeping)-1].digest()
	}
	if slices.Contains(released, u) {
		return u.digest()
	}
	for _, other := range slices.Backward(released) {
		if other.job == u.job {
			return other.digest()
		}
	}
	return released[0].digest()
}

func (u *tagUse) warnings(digest string, l lookup) []api.Problem {
	var w api.Problem
	job, image := u.job.Name, *u.image
	switch {
	case api.CodeOf(l.err) == api.CodeNotSupported, l.machines == 0 && !api.TraitsOf(u.task.Driver).NeedsImage:
		return nil
	case api.CodeOf(l.err) == api.CodeNotFound && digest == "":
		w = wording.TagMissing(job, image)
	case l.err != nil:
		w = wording.TagUnknown(job, image, digest, l.err.Error())
	case l.digest == "" && l.machines > 1:
		w = wording.ImageOnlyOnNodes(job, image)
	case l.digest == "" || l.digest == digest:
		return nil
	case digest == "" && !l.outdated:
		w = wording.TagNotPinned(job, image)
	case u.task.Pull == api.PullMissing:
		w = wording.TagWaits(job, image)
	default:
		w = wording.TagHeld(job, image)
	}
	return []api.Problem{w}
}

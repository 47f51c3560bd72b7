package images

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// TagPins reports on the tags of a submission.
type TagPins struct {
	Warnings []api.Problem
	Nodes    []string // the names of the nodes that gave a digest, for the audit log
}

// PinTags adds a digest to each image that the jobs take from a registry, so that a version always runs the same code.
// An image that a Compose project takes from its node gets a local pin instead. PinTags modifies the jobs, which the
// caller must have authorized. Only the leader can look up tags.
func (s *Service) PinTags(ctx context.Context, jobs []*api.Job, pull api.PullPolicy, p Purpose) (TagPins, error) {
	var pins TagPins
	if err := pull.Check(); err != nil {
		return pins, err
	}
	limited, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if p != ForSimulate { // It runs nothing, asks no node about an image, and works on any server.
		if err := s.checkWrittenPins(limited, jobs); err != nil {
			return pins, err
		}
	}
	local, err := s.pinLocalImages(limited, jobs, pull, p)
	if err != nil {
		return pins, err
	}
	pins.Warnings = local.warnings
	tags := tagsOf(s.replica.Snapshot(), jobs)
	for _, u := range slices.Concat(tags...) {
		u.prefersLocal = u.task.Pull == api.PullMissing && pull != api.PullAll
	}
	lookups, err := s.lookUpAll(limited, tags, func(u *tagUse) bool {
		// The node's image may be the older one, so only the registry knows if -pull would help.
		return local.outdated[u.image] || u.asksRegistry(pull, p)
	})
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return pins, err
	}
	// Another submission may have moved a pin while the nodes were asked.
	for i, uses := range tagsOf(s.replica.Snapshot(), jobs) {
		l := lookups[i]
		if l.err != nil && pull == api.PullAll {
			return pins, api.Errorf(api.CodeConflict, "cannot look up image %s, so nothing was changed: %v",
				*uses[0].image, l.err)
		}
		for _, u := range uses {
			digest := u.choose(uses, l, pull)
			if err := u.checkResolved(digest, l); err != nil {
				return pins, err
			}
			pins.Warnings = append(pins.Warnings, u.warnings(digest, l)...)
			if digest != "" {
				*u.image += "@" + digest
			}
		}
		if l.digest != "" && !slices.Contains(pins.Nodes, l.node) {
			pins.Nodes = append(pins.Nodes, l.node)
		}
	}
	return pins, nil
}

// lookUpAll returns a lookup for each tag. It is empty unless one of the tag's uses needs it.
func (s *Service) lookUpAll(ctx context.Context, tags [][]*tagUse, needs func(*tagUse) bool) ([]lookup, error) {
	lookups := make([]lookup, len(tags))
	if !slices.ContainsFunc(slices.Concat(tags...), needs) {
		return lookups, nil
	}
	if err := s.awaitNodes(ctx, slices.ContainsFunc(tags, s.lacksSession)); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	var all sync.WaitGroup
	for i, uses := range tags {
		if slices.ContainsFunc(uses, needs) {
			all.Go(func() { lookups[i] = s.lookUp(ctx, snapshot, uses) })
		}
	}
	all.Wait()
	return lookups, nil
}

// awaitNodes fails unless this server leads. A new leader doesn't know yet which nodes it can reach.
func (s *Service) awaitNodes(ctx context.Context, lacksSession bool) error {
	leadership, err := s.replica.CurrentLeadership()
	if err != nil || !lacksSession {
		return err
	}
	return s.dispatcher.AwaitSessions(ctx, leadership)
}

// tagUse is a field of a submitted job that names a tag without a digest.
type tagUse struct {
	job   *api.Job
	task  *api.Task
	image *string

	pin          string // the digest that the job has for the tag so far
	localPin     string // the local pin that it has instead
	unreleased   bool   // the pin has never run, because it waits for the release step of another task
	hasData      bool
	prefersLocal bool // see model.TagQuery.Local
	runsUnpinned bool // the task's current version runs whatever its node has under the tag
	unchanged    bool // only set with runsUnpinned: nothing but a digest would replace the task's instances
}

// tagsOf groups the uses by namespace, driver and tag. The order only depends on the jobs.
func tagsOf(snapshot *fsm.Snapshot, jobs []*api.Job) (tags [][]*tagUse) {
	index := map[[3]string]int{}
	for _, j := range jobs {
		for _, t := range j.Tasks {
			for _, image := range t.ImageNames() {
				tag, digest := api.SplitPin(*image)
				if tag == "" || digest != "" {
					continue
				}
				key := [3]string{j.Namespace(), t.Driver, tag}
				if _, known := index[key]; !known {
					index[key] = len(tags)
					tags = append(tags, nil)
				}
				u := &tagUse{job: j, task: t, image: image}
				u.readHistory(snapshot, tag)
				tags[index[key]] = append(tags[index[key]], u)
			}
		}
	}
	return tags
}

// readHistory looks back to the last stable version, so that correcting a mistyped tag doesn't upgrade a database.
func (u *tagUse) readHistory(snapshot *fsm.Snapshot, tag string) {
	u.hasData = u.task.KeepsData()
	if current := snapshot.Job(u.job.Name); u.job.AutoVolumes && current != nil && current.Task(u.task.Name) != nil {
		u.hasData = u.hasData || current.Task(u.task.Name).KeepsData() // SettleVolumes has yet to add them.
	}
	ran := false
	for row := range snapshot.JobRows(u.job.Name) {
		ran = ran || (row.Task == u.task.Name && row.Phase == api.PhaseRunning)
	}
	for i, v := range snapshot.Versions(u.job.Name) {
		var user *api.Task
		user, u.pin = pinIn(v, u.task, tag)
		if api.IsLocalPin(u.pin) { // To a registry, the tag is new.
			u.localPin = u.pin
			u.pin = ""
			return
		}
		u.unreleased = slices.ContainsFunc(v.Holds, func(h api.ReleaseHold) bool { return h.Code == u.pin }) &&
			!v.AwaitsRelease(u.task.Name)
		u.runsUnpinned = i == 0 && user != nil && u.pin == "" && !v.NoHost
		if u.runsUnpinned {
			// A batch job would run again.
			u.unchanged = !v.Stopped && (ran || (v.MayComplete(user) && !v.Launches())) && sameInstance(v, user, u.task)
		}
		if user != nil || v.Stable {
			return
		}
	}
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
// the volumes of Job.AutoVolumes.
func sameInstance(v *api.Job, stored, submitted *api.Task) bool {
	plain := func(t api.Task) *api.Task {
		t.Volumes = slices.DeleteFunc(slices.Clone(t.Volumes), func(r api.VolumeRequest) bool { return r.PerInstance })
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

func (u *tagUse) query() model.TagQuery {
	return model.TagQuery{JobImage: model.JobImage{Image: *u.image, Job: u.job.Name}, Driver: u.task.Driver,
		NoHost: u.job.NoHost}
}

// asksRegistry spares the registries, which limit requests. The web editor asks for a plan whenever its user pauses.
func (u *tagUse) asksRegistry(pull api.PullPolicy, p Purpose) bool {
	if (u.pin == "" && !u.runsUnpinned) || u.losesNodeImage() {
		return pull != api.PullNone || p == ForSubmit
	}
	return pull == api.PullAll || (pull == api.PullDefault && u.task.Pull != api.PullMissing)
}

// holds reports whether the use keeps what it has, whatever the registry says.
func (u *tagUse) holds(l lookup, pull api.PullPolicy) bool {
	switch {
	case pull == api.PullAll || (u.pin == "" && !u.runsUnpinned):
		return false
	case u.losesNodeImage(): // A stranger may own the same name on Docker Hub.
		return true
	case pull == api.PullNone || u.task.Pull == api.PullMissing || l.digest == "":
		return true
	}
	// If the instances already run the registry's image, a digest would restart them for nothing.
	return (u.hasData && u.task.Pull != api.PullAlways) || (u.unchanged && !l.outdated)
}

// choose returns the digest for u, or "" to leave it unpinned. All uses of a tag follow one that holds, or a worker
// would get code whose release step hasn't run.
func (u *tagUse) choose(uses []*tagUse, l lookup, pull api.PullPolicy) string {
	if u.holds(l, pull) && !u.unreleased {
		return u.pin
	}
	var held *tagUse
	for _, other := range uses {
		if other.holds(l, pull) && (held == nil || held.unreleased || (other.job == u.job && !other.unreleased)) {
			held = other
		}
	}
	if held != nil {
		return held.pin
	}
	return l.digest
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

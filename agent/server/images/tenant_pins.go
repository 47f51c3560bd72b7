package images

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// checkWrittenPins refuses a pin that a submitter without api.CapHost has written, unless the namespace already has it
// or the registry confirms it. Nodes rely on this: they run what they have under a pin, no matter who put it there.
func (s *Service) checkWrittenPins(ctx context.Context, jobs []*api.Job) error {
	var written [][]*tagUse
	for _, j := range jobs {
		for _, t := range j.Tasks {
			for _, image := range t.ImageNames() {
				if !j.NoHost || !api.IsPinned(*image) {
					continue
				}
				u := &tagUse{job: j, task: t, image: image}
				if u.isResolved(ctx, s.replica.Snapshot()) {
					continue
				}
				if _, pin := api.CutLocalPin(*image); pin != "" {
					return u.refuseNodeImage("")
				}
				written = append(written, []*tagUse{u})
			}
		}
	}
	lookups, err := s.lookUpAll(ctx, written, api.PullAll, func(*tagUse) bool { return true })
	if err != nil {
		return err
	}
	for i, l := range lookups {
		u := written[i][0]
		if _, pin := api.SplitPin(*u.image); l.err == nil && l.digest != pin {
			l.err = errors.New("the registry has answered with another digest")
		}
		usesRegistries := api.TraitsOf(u.task.Driver).NeedsImage || l.triedRegistry()
		if l.err != nil && usesRegistries {
			return u.refuseUnresolved(l)
		}
	}
	return nil
}

// isResolved reports whether the pinned image is in a version of the job's root namespace, or of a job that the caller
// may promote to it. Only tasks with the same driver count, because a driver without registries checks no pins.
func (u *tagUse) isResolved(ctx context.Context, snapshot *fsm.Snapshot) bool {
	_, pin := api.SplitPin(*u.image)
	same := func(image *string) bool {
		return strings.HasSuffix(*image, "@"+pin) && api.IsPinned(*image) &&
			api.ImageRepository(*image) == api.ImageRepository(*u.image)
	}
	has := func(v *api.Job) bool {
		return slices.ContainsFunc(v.Tasks, func(t *api.Task) bool {
			return t.Driver == u.task.Driver && slices.ContainsFunc(t.ImageNames(), same)
		})
	}
	if slices.ContainsFunc(snapshot.Versions(u.job.Name), has) { // The usual case needs no search.
		return true
	}
	for j := range snapshot.Jobs() {
		own := j.RootNamespace() == u.job.RootNamespace()
		promotable := api.ShortName(j.Name) == api.ShortName(u.job.Name) &&
			api.PermissionsFrom(ctx).Allows(api.CapRun, j.Namespace())
		if !own && !promotable {
			continue
		}
		if slices.ContainsFunc(snapshot.Versions(j.Name), has) {
			return true
		}
	}
	return false
}

func (l lookup) triedRegistry() bool {
	return l.machines > 0 && api.CodeOf(l.err) != api.CodeNotSupported
}

// losesNodeImage reports whether the task runs what its node has under the tag, but its new version may not do so.
func (u *tagUse) losesNodeImage() bool { return u.job.NoHost && u.runsUnpinned() }

// checkResolved refuses a tag that has got no digest, if the submitter lacks api.CapHost. The node would refuse it too,
// but perhaps only at the next restart.
func (u *tagUse) checkResolved(digest string, l lookup) error {
	switch {
	case !u.job.NoHost || digest != "" || !l.triedRegistry():
		return nil
	case l.digest != "":
		return u.refuseNodeImage(", or add -pull to take the registry's")
	}
	return u.refuseUnresolved(l)
}

func (u *tagUse) refuseNodeImage(alternative string) error {
	return refuseTask(u.job, u.task, fmt.Sprintf("image %s would come from a node, which needs the %s capability: %s%s",
		*u.image, api.CapHost, wording.PushImageFix(u.job.Name, *u.image), alternative))
}

func (u *tagUse) refuseUnresolved(l lookup) error {
	return refuseTask(u.job, u.task, wording.ImageUnresolved(u.job.Name, *u.image, fmt.Sprint(l.err)))
}

// CheckNodeImages refuses a revert by a caller without api.CapHost that would bring back whatever a node has under a
// name. current and earlier are stored versions. A name that the job uses anyway gives the caller nothing new.
func CheckNodeImages(current, earlier *api.Job) error {
	if earlier.NoHost {
		return nil
	}
	for _, t := range earlier.Tasks {
		for _, image := range t.NodeImages() {
			used := func(now *api.Task) bool { return slices.Contains(now.NodeImages(), image) }
			if current.NoHost || !slices.ContainsFunc(current.Tasks, used) {
				return api.Errorf(api.CodeForbidden, "version %d of job %q takes image %s from its node, which needs the %s capability: have an operator revert it", earlier.Version, earlier.Name, image, api.CapHost)
			}
		}
	}
	return nil
}

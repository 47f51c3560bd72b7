package fsm

import (
	"slices"
	"time"

	"cube/api"
)

// EssentialVersions returns the versions of a job that keep their images and artifacts when space runs short: the
// current one, those that still run, the stable version before it, and tagged ones. A finished child job has none.
func (t *tables) EssentialVersions(name string) map[uint64]bool {
	j := t.jobs.get(name)
	if j.current() == nil {
		return nil
	}
	if j.current().Parent != "" && t.finished(name) {
		return nil
	}
	essential := map[uint64]bool{j.current().Version: true}
	if len(j.versions) == 1 {
		return essential
	}
	before := j.lastStable()
	if before < 0 {
		// Jobs without deployments have no stable versions. If previous fails, it returns 0, which is the current
		// version.
		before, _ = j.previous()
	}
	for i, v := range j.versions {
		if i == before || len(v.job.Tags) > 0 || v.job == j.launchedVersion() {
			essential[v.job.Version] = true
		}
	}
	t.eachOfJob(j.handle, func(a allocation) bool {
		if a.live() {
			essential[uint64(a.version)] = true
		}
		return true
	})
	return essential
}

// SpareImages returns the images that may make room for a new one, least recently used first. It leaves out those of
// essential versions, and those that still wait for a job: tagged ones, and those pushed a moment ago.
func (t *tables) SpareImages(now time.Time) []*api.Image {
	used, essential := map[ImageKey]time.Time{}, map[ImageKey]bool{}
	submitted := map[string]time.Time{} // by namespace
	for _, j := range t.jobs.all() {
		keep := t.EssentialVersions(j.name)
		for _, v := range j.versions {
			for _, key := range imagesOf(v.job) {
				essential[key] = essential[key] || keep[v.job.Version]
				used[key] = api.Latest(used[key], v.job.SubmittedAt)
				submitted[string(key.Namespace)] = api.Latest(submitted[string(key.Namespace)], v.job.SubmittedAt)
			}
		}
	}
	spare := slices.DeleteFunc(t.images.Items(), func(i *api.Image) bool {
		if essential[KeyOf(i)] {
			return true
		}
		taggedAndUnused := len(i.Tags) > 0 && used[KeyOf(i)].IsZero()
		justPushed := i.PushedAt.After(submitted[i.Namespace]) && now.Sub(i.PushedAt) < untaggedImageGrace
		return taggedAndUnused || justPushed
	})
	slices.SortStableFunc(spare, func(a, b *api.Image) int {
		return api.Latest(used[KeyOf(a)], a.PushedAt).Compare(api.Latest(used[KeyOf(b)], b.PushedAt))
	})
	return spare
}

// LacksImage reports whether a version has given up an image or an artifact, so that it can't run again.
func (t *tables) LacksImage(v *api.Job) bool { return t.checkImages(v) != nil }

// checkRunnable rejects a stored version that lacks an image.
func (t *tables) checkRunnable(v *api.Job) error {
	if !t.LacksImage(v) {
		return nil
	}
	return api.Errorf(api.CodeConflict, "version %d of job %q can't run again, because its image or artifact was removed to make room. Deploy its code again, or choose a version from 'cube task history %[2]s'",
		v.Version, v.Name)
}

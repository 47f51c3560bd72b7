package fsm

import (
	"slices"
	"time"

	"cube/api"
)

// untaggedImageGrace is how long an unused, untagged image is kept after it is pushed. It covers the time between
// pushing a built image and submitting its job.
const untaggedImageGrace = time.Hour

// ExpiredImages returns the images that have no tag, are not used by any retained job version, and were not pushed
// recently.
func (t *tables) ExpiredImages(now time.Time) []*api.Image {
	expired := slices.DeleteFunc(t.images.Items(), func(i *api.Image) bool {
		return len(i.Tags) > 0 || now.Sub(i.PushedAt) < untaggedImageGrace
	})
	if len(expired) == 0 {
		return nil
	}
	users := t.ImageUsers()
	return slices.DeleteFunc(expired, func(i *api.Image) bool { return len(users[KeyOf(i)]) > 0 })
}

// ImageUsers returns the newest retained version of each job that uses an image, sorted by job name. Stopped jobs are
// included because they can be reverted. ImageUsers scans all job versions.
func (t *tables) ImageUsers() map[ImageKey][]*api.Job {
	users := map[ImageKey][]*api.Job{}
	for _, j := range t.jobs.all() {
		for _, v := range j.versions {
			for _, key := range imagesOf(v.job) {
				if jobs := users[key]; len(jobs) == 0 || jobs[len(jobs)-1].Name != j.name {
					users[key] = append(jobs, v.job)
				}
			}
		}
	}
	return users
}

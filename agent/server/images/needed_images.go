package images

import (
	"cmp"
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// NeededImages implements rpc.Dispatcher. Any server can serve the request from its local state.
func (s *Service) NeededImages(ctx context.Context, q *rpc.ImageQuery) (*rpc.ImageAnswer, error) {
	snapshot := s.replica.Snapshot()
	_, _, hasLeader := s.replica.LeaderInfo()
	caughtUp := snapshot.Epoch() == q.Epoch && snapshot.Index() >= q.Index
	if !hasLeader || !caughtUp {
		return nil, api.Errorf(api.CodeUnavailable, "server %s may have stale state", s.replica.Name())
	}
	images, err := s.index.get(ctx, s.replica.Machine())
	if err != nil {
		return nil, err
	}
	answer := &rpc.ImageAnswer{}
	for _, name := range q.Images {
		if use, needed := images[name]; needed {
			answer.Needed = append(answer.Needed, name)
			if !use.essential {
				answer.Spare = append(answer.Spare, name)
			}
		}
	}
	slices.SortStableFunc(answer.Spare, func(a, b string) int { return images[a].last.Compare(images[b].last) })
	return answer, nil
}

// Building the index requires scanning every retained job version, so builds are rate limited. The pause after each
// build is the build time multiplied by imagePauseFactor. Queries that arrive during the pause share the next build.
// This limits the cost to about 1% of a core regardless of the number of nodes.
const (
	imagePauseFactor = 100
	maxImagePause    = 10 * time.Second // This must stay well below the timeout for node requests.
)

// imageUse sums up the versions that use an image.
type imageUse struct {
	essential bool      // see fsm.Snapshot.EssentialVersions
	last      time.Time // when the newest was submitted
}

// imageIndex caches the set of images referenced by retained job versions.
type imageIndex struct {
	lock      chan struct{} // guards the fields below
	images    map[string]imageUse
	epoch     uint32
	index     uint64
	nextBuild time.Time
}

func newImageIndex() *imageIndex { return &imageIndex{lock: make(chan struct{}, 1)} }

// get returns the set of referenced images, which is at least as recent as the state at the time of the call. The
// caller must not modify the result.
func (x *imageIndex) get(ctx context.Context, machine *fsm.Machine) (map[string]imageUse, error) {
	snapshot := machine.Snapshot()
	select {
	case x.lock <- struct{}{}:
		defer func() { <-x.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if x.epoch == snapshot.Epoch() && x.index >= snapshot.Index() {
		return x.images, nil
	}
	if !signal.Pause(ctx, time.Until(x.nextBuild)) {
		return nil, ctx.Err()
	}
	began := time.Now()
	snapshot = machine.Snapshot()
	x.images = keptImages(snapshot)
	x.epoch, x.index = snapshot.Epoch(), snapshot.Index()
	x.nextBuild = time.Now().Add(min(imagePauseFactor*time.Since(began), maxImagePause))
	return x.images, nil
}

// keptImages returns the images referenced by all retained job versions. Stopped jobs are included because they can
// still be reverted. Artifacts are listed by their cache keys, and local images by their pins.
func keptImages(snapshot *fsm.Snapshot) map[string]imageUse {
	images := map[string]imageUse{}
	for job := range snapshot.Jobs() {
		essential := snapshot.EssentialVersions(job.Name)
		for _, version := range snapshot.Versions(job.Name) {
			add := func(name string) {
				use := images[name]
				use.essential = use.essential || essential[version.Version]
				if version.SubmittedAt.After(use.last) {
					use.last = version.SubmittedAt
				}
				images[name] = use
			}
			for _, t := range version.Tasks {
				for _, image := range t.ImageNames() {
					_, pin := api.CutLocalPin(*image)
					add(cmp.Or(pin, api.CanonicalImage(*image)))
				}
				for _, a := range t.Artifacts {
					add(a.CacheKey(job.RootNamespace()))
				}
			}
		}
	}
	return images
}

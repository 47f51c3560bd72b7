package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"cube/agent/server/images/imagestore"
	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// withAdvice adds the way on to an error that says that this server's store has no room. It returns others as they are.
func (s *Service) withAdvice(ctx context.Context, err error, namespace string) error {
	if api.CodeOf(err) != api.CodeTooLarge {
		return err
	}
	room := shortage{server: s.replica.Name(), unused: unusedImages(s.replica.Snapshot(), namespace)}
	if disk, ok := errors.AsType[*imagestore.DiskError](err); ok {
		room.missingOnDisk = disk.Missing
		room.buildCache = s.buildCache(ctx)
	}
	return fmt.Errorf("%w. %s", err, room.advice())
}

// shortage is what a server knows about the room that an upload lacks.
type shortage struct {
	server        string
	unused        []string // see unusedImages
	missingOnDisk int64    // bytes; 0 if the store's size is the limit
	buildCache    int64    // bytes on the same disk
}

func (s shortage) advice() string {
	const shown = 3
	onDisk := s.missingOnDisk > 0
	switch {
	case onDisk && 2*s.buildCache >= s.missingOnDisk: // The cache is the cause if it holds half of what is missing.
		return wording.PruneBuildCache(s.server, s.buildCache)
	case onDisk && len(s.unused) > 0:
		return fmt.Sprintf("Free up space on %s, or delete unused images with 'cube image delete': %s", s.server,
			brief.List(s.unused, shown))
	case onDisk:
		return fmt.Sprintf("Free up space on %s, or enlarge its disk. There, 'docker system df' shows what Docker uses",
			s.server)
	case len(s.unused) > 0:
		return "Delete unused images with 'cube image delete': " + brief.List(s.unused, shown)
	}
	return "Purge old jobs and delete their images, or give the servers more space (image_store_size)"
}

// unusedImages returns the names and sizes of the namespace's unused images, largest first.
func unusedImages(snapshot *fsm.Snapshot, namespace string) (names []string) {
	users := snapshot.ImageUsers()
	unused := slices.DeleteFunc(slices.Collect(snapshot.Images()), func(i *api.Image) bool {
		return i.Namespace != namespace || len(users[fsm.KeyOf(i)]) > 0
	})
	slices.SortStableFunc(unused, func(a, b *api.Image) int { return cmp.Compare(b.Size(), a.Size()) })
	for _, i := range unused {
		name := api.ShortDigest(i.Digest())
		if len(i.Tags) == 1 {
			name = i.Tags[0]
		}
		names = append(names, fmt.Sprintf("%s (%s)", name, api.FormatBytes(i.Size())))
	}
	return names
}

// buildCache asks the node in this server's agent for the size of Docker's build cache on their disk. It returns 0 if
// there is no such node, or no answer.
func (s *Service) buildCache(ctx context.Context) int64 {
	self, _ := s.roster.Server(s.replica.ID())
	if self.NodeID == "" {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, model.BuildCacheTimeout+time.Second)
	defer cancel()
	// Only the leader knows which server has the node's session, so try them all. The others refuse at once.
	servers := s.replica.Servers()
	sizes := make([]int64, len(servers))
	var calls sync.WaitGroup
	for i, server := range servers {
		worker, ok := s.dispatcher.WorkerVia(string(server.ID), self.NodeID)
		if !ok {
			continue
		}
		calls.Go(func() {
			if facts, err := worker.Facts(ctx, &model.FactsRequest{OnlyBuildCache: true}); err == nil {
				sizes[i] = facts.BuildCache
				cancel()
			}
		})
	}
	calls.Wait()
	return slices.Max(append(sizes, 0))
}

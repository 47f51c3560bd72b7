// Package previewgc removes the allocation directories of deleted previews. For other jobs, a node
// keeps those for a while.
package previewgc

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/runner"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

const (
	interval      = 30 * time.Second
	shortInterval = 2 * time.Second // while a disk is almost full
)

// Collector asks the servers only while the node has ended instances of previews.
type Collector struct {
	Runner *runner.Handle
	Node   func() *api.Node
	Log    hclog.Logger
	Purged func(ctx context.Context, jobs []string) (*rpc.PurgeAnswer, error)
}

// Run blocks until ctx is done.
func (c Collector) Run(ctx context.Context) {
	due := time.Now().Add(interval)
	for signal.Pause(ctx, shortInterval) {
		if time.Now().Before(due) && c.Node().HasRoomForPreviews() {
			continue
		}
		due = time.Now().Add(interval)
		if err := c.collect(ctx); err != nil {
			c.Log.Debug("failed to remove the data of deleted previews, will retry", "error", err)
		}
	}
}

type ended struct {
	job *api.Job
	id  api.ID
}

func (c Collector) collect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*interval)
	defer cancel()
	var all []ended
	var jobs []string
	err := c.Runner.PostAndWait(ctx, func(r *runner.Loop) {
		for a := range r.Allocations() {
			if a.Ended() && api.IsPreview(api.NamespaceOf(a.Job())) && r.Job(a) != nil {
				all = append(all, ended{r.Job(a), a.ID()})
				jobs = append(jobs, a.Job())
			}
		}
	})
	if err != nil || len(all) == 0 {
		return err
	}
	purged, err := c.Purged(ctx, jobs)
	if err != nil {
		return err
	}
	for _, e := range all {
		if e.job.CreateIndex < purged.Before[e.job.Name] {
			c.Runner.Post(func(r *runner.Loop) { r.Forget(e.id) })
		}
	}
	return nil
}

// Package images looks up tags for the servers, gives instances their artifacts, and removes the images and artifacts
// that nothing needs. Package artifactcache has the artifacts' files, and the drivers pull and load the images. Start
// reading at service.go.
//
// Of the client's other groups, it only imports driver and core.
package images

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/driverset"
	"cube/client/core/fingerprint"
	"cube/client/core/launch"
	"cube/client/core/runner"
	"cube/client/core/state"
	"cube/client/driver"
	"cube/client/images/artifactcache"
	"cube/client/images/imagegc"
	"cube/internal/protocol/rpc"
)

// Config holds what a Service needs.
type Config struct {
	Node    *fingerprint.Node
	Drivers *driverset.Set
	Dir     *state.Dir // nil if the client has no data directory
	Log     hclog.Logger

	KeepImages bool          // nothing is ever removed
	Interval   time.Duration // how often to call Needed
	// Needed asks the current server which of the images a job version still uses.
	Needed func(ctx context.Context, images []string) (*rpc.ImageAnswer, error)
	// BorrowNetwork returns a function that dials with a task's rights; see network.Connector.Borrow.
	BorrowNetwork func(context.Context, *launch.Request, *api.Task) (_ artifactcache.Dial, release func(), _ error)
}

// Service is safe for concurrent use.
type Service struct {
	cfg       Config
	artifacts *artifactcache.Cache // nil if Config.Dir is
	collector *imagegc.Collector
}

// New returns a Service.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg}
	s.collector = imagegc.New(imagegc.Config{Log: cfg.Log, Interval: cfg.Interval, Needed: cfg.Needed})
	if cfg.Dir != nil {
		s.artifacts = s.openArtifacts()
	}
	return s
}

// Feature releases the artifacts of an allocation that has ended.
func (s *Service) Feature() *runner.Feature { return &runner.Feature{Retained: s.releaseArtifacts} }

// Run removes unused images and artifacts until ctx is done. It needs a data directory.
func (s *Service) Run(ctx context.Context) {
	if s.cfg.KeepImages {
		return
	}
	var running sync.WaitGroup
	running.Go(func() { s.collector.Run(ctx, s.cfg.Drivers.ImageStore) })
	running.Go(func() { s.collector.Run(ctx, func() driver.ImageStore { return s.artifacts }) })
	running.Wait()
}

// MakeRoomAfter removes unused images if a start has failed on a full disk, and reports whether that has made room.
func (s *Service) MakeRoomAfter(ctx context.Context, d driver.Driver, failure error) bool {
	return !s.cfg.KeepImages && s.collector.MakeRoomAfter(ctx, d, failure)
}

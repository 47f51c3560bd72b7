// Package storage creates, moves, backs up and restores volumes. It checks each step against the running instances.
// Package volumestore does the work on the disk, volumetar packs files for a move, and pause pauses the writers for a
// backup. Start reading at service.go.
//
// It may import the groups driver, core, images, network and security.
package storage

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/fingerprint"
	"cube/client/core/runner"
	"cube/client/storage/volumestore"
	"cube/internal/lib/restic"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
)

// Config holds what a Service needs.
type Config struct {
	Runner     *runner.Handle
	Node       *fingerprint.Node
	NodeName   string
	Log        hclog.Logger
	Volumes    *volumestore.Store // optional
	HostPaths  *volumestore.Guard // optional
	Rehearsals string             // the directory for the volumes of rehearsals; optional
	Restic     restic.Twin

	// Register sends the node's description to the servers if it has changed.
	Register     func(*api.Node)
	PauseWriters volumestore.PauseFunc
	// Redactor returns a function that removes an allocation's secrets from its output.
	Redactor func(*runner.Loop, api.ID) func(string) string
}

// Service carries out the servers' orders for volumes. It is safe for concurrent use.
type Service struct {
	cfg       Config
	backups   share.Pool // by volume
	pauses    volumestore.Pauses
	transfers atomic.Int32   // data transfers in either direction
	running   sync.WaitGroup // tracks the goroutines of outgoing transfers and of the sweep

	sweeping  sync.Mutex          // held while the volumes of rehearsals are deleted
	rehearsed map[api.ID][]string // the backups that have arrived; only used with the runner.Loop
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, rehearsed: map[api.ID][]string{}}
}

// Feature reports the volumes of an instance that has stopped, and lets a rehearsal wait for its backups.
func (s *Service) Feature() *runner.Feature {
	return &runner.Feature{Stopping: s.reportAfterStop, MayStart: s.hasAllBackups,
		Forgotten: func(_ *runner.Loop, id api.ID) { delete(s.rehearsed, id) }}
}

// sizeScan is the least time between two measurements of a volume.
const sizeScan = 3 * time.Second

// MeasureVolumes measures the volumes and tidies their trash until ctx is done. The node's fingerprint publishes the
// results, but must not wait for them.
func (s *Service) MeasureVolumes(ctx context.Context) {
	for s.cfg.Volumes != nil && signal.Pause(ctx, sizeScan) {
		s.cfg.Volumes.MeasureSizes(ctx, s.cfg.Node.Describe().Volumes)
		if err := s.cfg.Volumes.TidyTrash(ctx); err != nil {
			s.cfg.Log.Debug("failed to tidy the trash of volumes, will retry", "error", err)
		}
	}
}

// Active reports whether any transfer is in progress.
func (s *Service) Active() bool { return s.transfers.Load() > 0 }

// Wait blocks until all outgoing transfers have ended. It ends the pauses that are left.
func (s *Service) Wait() {
	s.running.Wait()
	s.pauses.Close()
}

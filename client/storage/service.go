// Package storage creates, moves, backs up and restores volumes. It checks each step against the running instances.
// Packages volume and migrate do the work on the disk.
package storage

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/driver"
	"cube/client/fingerprint"
	"cube/client/runner"
	"cube/client/volume"
	"cube/internal/lib/model"
	"cube/internal/lib/restic"
	"cube/internal/lib/rpc"
	"cube/internal/lib/share"
)

// Config holds what a Service needs.
type Config struct {
	Runner     *runner.Handle
	Node       *fingerprint.Node
	NodeName   string
	Log        hclog.Logger
	Volumes    Volumes   // optional
	HostPaths  HostPaths // optional
	Rehearsals string    // the directory for the volumes of rehearsals; optional
	Restic     restic.Twin

	// Register sends the node's description to the servers if it has changed.
	Register func(*api.Node)
	// HoldWriters keeps a volume's writers still until resume, for at most limit. If it can't go on, it calls abort.
	HoldWriters func(ctx context.Context, abort context.CancelCauseFunc, volume string,
		limit time.Duration) (resume func() error, err error)
	// Redactor returns a function that removes an allocation's secrets from its output.
	Redactor func(*runner.Loop, api.ID) func(string) string
}

// Service carries out the servers' orders for volumes. It is safe for concurrent use.
type Service struct {
	cfg       Config
	backups   share.Pool     // by volume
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
	return &runner.Feature{Stopping: s.reportAfterStop, MayStart: s.hasBackups,
		Forgotten: func(_ *runner.Loop, id api.ID) { delete(s.rehearsed, id) }}
}

// Active reports whether any transfer is in progress.
func (s *Service) Active() bool { return s.transfers.Load() > 0 }

// Wait blocks until all outgoing transfers have ended.
func (s *Service) Wait() { s.running.Wait() }

// Volumes manages the node's volumes; see package client/volume. Its methods must be safe for concurrent use.
type Volumes interface {
	fingerprint.VolumeFinder
	// CreateOnce creates a volume unless it exists.
	CreateOnce(model.VolumeChange) error
	// Change executes one step of creating, moving or deleting a volume; see model.VolumeStep.
	Change(model.VolumeChange) (*model.VolumeDone, error)
	// Receive creates a volume with data from another node; see rpc.Worker.ReceiveVolume.
	Receive(model.VolumeChange, io.Reader) error
	// Restore takes a volume's files from a backup; see rpc.Worker.RestoreVolume.
	Restore(o rpc.RestoreOrder, fill func(dir string, progress func(int64)) error) error
	// BeginBackup notes that the volume has backups. It fails if its disk has been unmounted since the previous call.
	BeginBackup(api.NodeVolume) error
	// CheckStart returns an error if the volume was swapped or replaced, or was emptied and has backups.
	CheckStart(name string, backedUp bool) error
	// ApplySeed fills a new volume, or replaces a seed that no program has changed.
	ApplySeed(context.Context, *api.NodeVolume, volume.SeedOrder) error
	// CheckSeed performs model.VolumeCheckSeed.
	CheckSeed(context.Context, *api.NodeVolume, model.SeedQuery) (model.SeedAnswer, error)
	// SpoolPath returns the name of a temporary file for a volume's backup.
	SpoolPath(volume string) string
}

// HostPaths keeps configured volumes from exposing the rest of the host; see volume.Guard. Its methods must be safe for
// concurrent use.
type HostPaths interface {
	// Mounts validates a volume's path and returns its mounts. The client calls it before each start.
	Mounts(driver.Volume) ([]driver.Volume, error)
	// Release lifts the restrictions for volumes that instances no longer write to. The client calls it periodically.
	Release(inUse func(volume string) bool) error
}

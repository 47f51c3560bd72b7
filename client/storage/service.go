// Package storage creates, moves, backs up and restores volumes. It checks each step against the running instances.
// Packages volumestore and volumetar do the work on the disk.
package storage

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/fingerprint"
	"cube/client/core/runner"
	"cube/client/storage/volumestore"
	"cube/internal/lib/restic"
	"cube/internal/lib/share"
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
	Register    func(*api.Node)
	HoldWriters volumestore.HoldFunc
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

// Active reports whether any transfer is in progress.
func (s *Service) Active() bool { return s.transfers.Load() > 0 }

// Wait blocks until all outgoing transfers have ended. It ends the pauses that are left.
func (s *Service) Wait() {
	s.running.Wait()
	s.pauses.Close()
}

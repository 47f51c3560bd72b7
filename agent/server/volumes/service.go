// Package volumes decides which volume a task file means. It creates, lists, moves and deletes volumes, and refuses
// changes that would discard data.
package volumes

import (
	"context"
	"time"

	"cube/agent/server/audit"
	"cube/agent/server/dispatcher"
	"cube/agent/server/loop"
	"cube/agent/server/replica"
	"cube/agent/server/scheduling"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/rpc"
)

// Replica is what this package needs from a replica.Replica.
type Replica interface {
	replica.Reader
	Apply(body fsm.Body, o replica.Origin) (fsm.Result, error)
	CheckWrite(w api.WriteMeta) error
	LoopState(name string) loop.State
	Snapshot() *fsm.Snapshot
	Time() time.Time
	Watch(k fsm.WatchKey) <-chan struct{}
}

// Service implements api.Volumes. It is safe for concurrent use.
type Service struct {
	replica    Replica
	audit      *audit.Service
	dispatcher *dispatcher.Service
	scheduling *scheduling.Service
}

// New returns the service.
func New(r Replica, audit *audit.Service, dispatcher *dispatcher.Service, scheduling *scheduling.Service) *Service {
	return &Service{replica: r, audit: audit, dispatcher: dispatcher, scheduling: scheduling}
}

// BackupSender is the source of the moves that restore a backup.
type BackupSender interface {
	// CheckBackup reads the whole backup.
	CheckBackup(ctx context.Context, m *api.VolumeMove) error
	// SendBackup makes one attempt to copy the backup to a node. Errors with CodeConflict are final.
	SendBackup(ctx context.Context, m *api.VolumeMove, to rpc.Worker, c api.VolumeChange) error
}

// Lead carries out the moves of volumes.
func (s *Service) Lead(l *replica.Leadership, backups BackupSender) {
	moves := &moveLoop{State: s.replica.LoopState("volumes"), Worker: s.dispatcher.WorkerOf, Backups: backups}
	l.Go(moves.Run)
}

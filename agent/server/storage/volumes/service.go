// Package volumes decides which volume a task file means. It creates, lists, moves and deletes volumes, and asks the
// nodes about the losses that the state machine's guard suspects.
package volumes

import (
	"context"
	"net"

	"cube/agent/server/core/audit"
	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/members"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// Service implements api.Volumes. It is safe for concurrent use.
type Service struct {
	// MissingImage is images.Service.MissingImage. Set it before the first use.
	MissingImage func(context.Context, *api.Node, []model.TaskOfJob) string
	// StandbyStatus is standby.Service.Status. Set it before the first use.
	StandbyStatus func(*fsm.Snapshot, api.Volume) api.StandbyStatus

	replica    *replica.Replica
	roster     *members.Roster
	audit      *audit.Service
	dispatcher *dispatcher.Service
	dial       func(ctx context.Context, address string) (net.Conn, error)
	uploads    uploads
	catalog    catalog
}

// New returns the service.
func New(r *replica.Replica, roster *members.Roster, audit *audit.Service, dispatcher *dispatcher.Service,
	dial func(context.Context, string) (net.Conn, error)) *Service {
	return &Service{replica: r, roster: roster, audit: audit, dispatcher: dispatcher, dial: dial,
		catalog: catalog{snapshot: r.Snapshot, watch: r.Watch, worker: dispatcher.WorkerOf}}
}

// BackupSender is the source of the moves that restore a backup.
type BackupSender interface {
	// CheckBackup reads the whole backup.
	CheckBackup(ctx context.Context, m *api.VolumeMove) error
	// SendBackup makes one attempt to copy the backup to a node. Errors with CodeConflict are final.
	SendBackup(ctx context.Context, m *api.VolumeMove, to rpc.Worker, c model.VolumeChange) error
}

// Promoter makes one attempt to promote a volume's standby, and ends with the given change. Errors with CodeConflict
// are final.
type Promoter func(context.Context, model.VolumeChange) error

// Lead carries out the moves of volumes, and marks the copies that they leave behind.
func (s *Service) Lead(l *replica.Leadership, backups BackupSender, promote Promoter) {
	moves := &moveLoop{State: s.replica.LoopState("volumes"), Worker: s.dispatcher.WorkerOf, Backups: backups,
		Promote: promote, Uploads: &s.uploads}
	l.Go(moves.Run)
	records := &recordLoop{State: moves.State, Worker: moves.Worker}
	l.Go(records.Run)
}

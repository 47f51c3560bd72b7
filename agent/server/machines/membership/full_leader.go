package membership

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/signal"
)

// diskInterval is how often the leader looks at its disk, and how long another server has to describe its own.
const diskInterval = 5 * time.Second

// leaveFullDisk hands the leadership to a server that has room, if this one has none. The Raft log could continue in
// its reserved space, but images and backups pass through the leader's disk too. It returns when ctx is done.
func (s *Service) leaveFullDisk(ctx context.Context) error {
	for signal.Pause(ctx, diskInterval) {
		if s.replica.LowDisk().Level != api.DiskFull {
			continue
		}
		unfit := func(server raft.Server) bool { return !s.canLeadInstead(ctx, server) }
		if others := slices.DeleteFunc(slices.Clone(s.replica.Servers()), unfit); len(others) > 0 {
			s.logger.Warn("handing over the leadership, because this server's disk has no room")
			s.replica.TransferLeadershipAmong(others)
		}
	}
	return nil
}

func (s *Service) canLeadInstead(ctx context.Context, server raft.Server) bool {
	if string(server.ID) == s.replica.ID() || server.Suffrage != raft.Voter {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, diskInterval)
	defer cancel()
	health, err := rest.NewTransportClient(s.peers.Transport(string(server.ID))).Health(ctx)
	return err == nil && health.LowDisk.Level != api.DiskFull
}

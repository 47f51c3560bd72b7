package storage

import (
	"context"
	"io"
	"os"

	"cube/api"
	"cube/client/migrate"
	"cube/client/runner"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/share"
)

// EphemeralDisk streams the sticky data left by a terminal allocation on this node. The "taken" flag means that another
// node already has a copy, in which case the data is deleted instead. See rpc.Worker.
func (s *Service) EphemeralDisk(ctx context.Context, allocation api.ID, taken bool) (io.ReadCloser, error) {
	data, id, err := s.cfg.Runner.EndedData(ctx, allocation, taken)
	if err != nil {
		return nil, err
	}
	if taken {
		if err := dirtree.Remove(data); err != nil {
			return nil, api.Errorf(api.CodeInternal, "failed to remove migrated data: %w", err)
		}
		return nil, nil
	}
	if _, err := os.Stat(data); err != nil {
		return nil, api.Errorf(api.CodeNotFound, "node %s no longer has data for allocation %s", s.cfg.NodeName, id)
	}
	namespace := s.cfg.Runner.HolderOf(ctx, allocation)
	if !s.sends.Take(namespace, 1, share.Soft(runner.MaxTransfers)) {
		return nil, api.Errorf(api.CodeBusy, "node %s is already sending data for %d allocations", s.cfg.NodeName,
			runner.MaxTransfers)
	}
	s.transfers.Add(1)
	in, out := io.Pipe()
	s.running.Go(func() {
		defer s.sends.Release(namespace, 1)
		defer s.transfers.Add(-1)
		out.CloseWithError(migrate.Pack(ctx, out, data)) // never fails
	})
	return in, nil
}

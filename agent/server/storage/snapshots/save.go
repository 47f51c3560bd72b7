package snapshots

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"cube/internal/lib/share"
)

// SaveSnapshot implements api.Snapshots.
func (s *Service) SaveSnapshot(ctx context.Context) (io.ReadCloser, error) {
	t, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	if err := s.replica.VerifyLeadership(ctx, t); err != nil {
		return nil, err
	}
	// Encoding takes memory in proportion to the state, so requests take turns.
	if err := s.saving.Wait(ctx, "", share.Each(1)); err != nil {
		return nil, err
	}
	defer s.saving.Release("", 1)
	// Write the snapshot to a file first so that a slow client doesn't block anything else.
	f, err := s.createTempFile("save")
	if err != nil {
		return nil, err
	}
	if err := snapshot.Persist(f); err != nil {
		return nil, errors.Join(fmt.Errorf("failed to write snapshot: %w", err), f.Close())
	}
	if err := rewind(f); err != nil {
		return nil, errors.Join(fmt.Errorf("failed to read snapshot: %w", err), f.Close())
	}
	return f, nil
}

// createTempFile creates an unlinked temporary file in the data directory. Its space is freed when it is closed.
func (s *Service) createTempFile(what string) (*os.File, error) {
	f, err := os.CreateTemp(s.tempDir, what+"-*")
	if err != nil {
		return nil, fmt.Errorf("failed to create temporary file for the snapshot: %w", err)
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(fmt.Errorf("failed to create temporary file for the snapshot: %w", err), f.Close())
	}
	return f, nil
}

func rewind(f *os.File) error {
	_, err := f.Seek(0, io.SeekStart)
	return err
}

package backup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"sync"
	"time"

	"cube/internal/model"
)

// factsTimeout is well below the time that the doctor gives a server.
const factsTimeout = 5 * time.Second

// StoreFacts says whether this server could use each store if it were the leader. It only reads.
func (s *Service) StoreFacts(ctx context.Context) []model.StoreFacts {
	if key, _ := s.keyring.ClusterKey(); key == nil { // A server that has just joined can't read the stores' keys yet.
		return nil
	}
	targets := s.Targets()
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	facts := make([]model.StoreFacts, len(targets))
	var all sync.WaitGroup
	for i, t := range targets {
		all.Go(func() {
			facts[i].To = t.To
			_, err := listEntries(ctx, t.Store)
			if d, ok := t.Store.(*directory); ok && err == nil {
				facts[i].Disk, err = inDirectory(ctx, d, diskID)
			}
			if err != nil {
				facts[i].Error = err.Error()
			}
		})
	}
	all.Wait()
	return facts
}

// diskID returns "" if the directory has not been marked yet.
func diskID(root *os.Root) (string, error) {
	id, err := readMarker(root)
	if len(id) > 0 {
		return digest(id), nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return "", err
}

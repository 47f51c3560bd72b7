package driverset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/api"
	"cube/client/core/state"
	"cube/client/driver"
)

const (
	// previousKillTimeout is the kill timeout for instances that were started under a previous node identity. It is
	// generous because their configured timeouts are no longer known.
	previousKillTimeout = 30 * time.Second
	// maxRemovals is high so that a few slow instances don't block the rest.
	maxRemovals = 64
)

// RemoveFilesFunc removes the secret files that a node has kept for an allocation.
type RemoveFilesFunc func(nodeID string, allocation api.ID) error

// RemovePreviousInstances stops and removes any of the driver's instances that were started under a previous node
// identity.
func (s *Set) RemovePreviousInstances(ctx context.Context, driverName string) error {
	for _, old := range s.cfg.Previous {
		if old.Owner == s.Owner() {
			continue // This identity is still current because the agent crashed before replacing it.
		}
		drivers, err := s.cfg.NewDrivers(old.Owner)
		for _, d := range drivers {
			if d.Name() == driverName {
				err = errors.Join(err, s.removeInstancesOf(ctx, d, old))
			}
			err = errors.Join(err, d.Close())
		}
		if err != nil {
			return fmt.Errorf("failed to remove instances started under the previous node ID: %w", err)
		}
	}
	return nil
}

func (s *Set) removeInstancesOf(ctx context.Context, d driver.Driver, old state.PreviousIdentity) error {
	found, err := d.List(ctx)
	if err != nil || len(found) == 0 {
		return err
	}
	log := s.cfg.Log.With("driver", d.Name(), "cluster", old.ClusterID, "node", old.NodeID)
	if old.Copied {
		log.Warn("not stopping instances started under the previous node ID, because the data directory was copied or moved. If no other agent manages them, remove them manually", "instances", len(found))
		return nil
	}
	for _, in := range found {
		if in.Running {
			log.Warn("stopping instance started under the previous node ID", "job", in.Job, "task", in.Task)
		}
	}
	return RemoveInstances(ctx, d, old.NodeID, found, s.cfg.RemoveFiles)
}

// RemoveInstances stops and removes instances whose tasks are no longer known, and their secret files.
func RemoveInstances(ctx context.Context, d driver.Driver, nodeID string, found []driver.Instance,
	removeFiles RemoveFilesFunc) error {
	var stops errgroup.Group
	stops.SetLimit(maxRemovals)
	for _, in := range found {
		stops.Go(func() error {
			if _, err := d.Stop(ctx, in.Handle, "", previousKillTimeout); err != nil {
				return err
			}
			return errors.Join(removeFiles(nodeID, in.Handle.Key.Allocation), d.Remove(ctx, in.Handle))
		})
	}
	return stops.Wait()
}

// WasNode reports whether the given node ID is one of this node's previous identities.
func (s *Set) WasNode(id string) bool {
	return slices.ContainsFunc(s.cfg.Previous, func(p state.PreviousIdentity) bool { return p.NodeID == id })
}

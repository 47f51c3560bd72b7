package client

import (
	"context"
	"errors"

	"cube/client/core/driverset"
	"cube/client/core/state"
	"cube/client/driver"
	"cube/client/security/memfile"
)

// ErrCopied means that the instances of a data directory's node may belong to an agent that uses another directory.
var ErrCopied = errors.New("the data directory was copied or moved")

// StopInstances gracefully stops and removes the instances that a client has left running, and their secret files.
// Volumes stay. The caller must hold the directory's lock.
func StopInstances(ctx context.Context, path string, newDrivers func(driver.Owner) ([]driver.Driver, error)) error {
	last, err := state.LastIdentity(path)
	if err != nil || last.ClusterID == "" {
		return err
	}
	if last.Copied {
		return ErrCopied
	}
	drivers, err := newDrivers(last.Owner)
	for _, d := range drivers {
		found, listErr := d.List(ctx)
		removeErr := driverset.RemoveInstances(ctx, d, last.NodeID, found, memfile.RemoveOf)
		err = errors.Join(err, listErr, removeErr, d.Close())
	}
	files := memfile.New(last.NodeID)
	for _, id := range files.Allocations() {
		err = errors.Join(err, files.Remove(id))
	}
	return err
}

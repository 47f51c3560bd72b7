package client

import (
	"context"
	"io"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/rpc"
)

// Volumes manages the node's volumes; see package client/volume. Its methods must be safe for concurrent use.
type Volumes interface {
	// CreateOnce creates a volume unless it exists.
	CreateOnce(api.VolumeChange) error
	// Missing returns the names of the configured volumes that Find did not return.
	Missing(found []api.NodeVolume) []string
	Find() ([]api.NodeVolume, error) // sorted by name
	// Change executes one step of creating, moving or deleting a volume; see api.VolumeStep.
	Change(api.VolumeChange) (*api.VolumeDone, error)
	// Receive creates a volume with data from another node; see rpc.Worker.ReceiveVolume.
	Receive(api.VolumeChange, io.Reader) error
	// Restore takes a volume's files from a backup; see rpc.Worker.RestoreVolume.
	Restore(o rpc.RestoreOrder, fill func(dir string, progress func(int64)) error) error
	// ExpectMounted returns an error if the volume's disk has been unmounted since the previous call.
	ExpectMounted(api.NodeVolume) error
	// CheckStart returns an error if the volume was emptied or replaced. To tell whether a program empties its own
	// volume, it needs WatchWriters and WatchStop.
	CheckStart(name string, backedUp bool) error
	WatchWriters(running []string)
	WatchStop(written []api.NodeVolume, stop func())
	Trash() []api.TrashedCopy
	// TidyTrash deletes what has expired.
	TidyTrash(context.Context) error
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

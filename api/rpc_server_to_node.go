package api

import (
	"context"
	"io"
)

// Worker is the API that nodes provide to servers. Requests travel over the session that the node keeps open.
type Worker interface {
	// Ping returns immediately. A response shows that the node's process is alive.
	Ping(ctx context.Context) error
	Logs(ctx context.Context, allocation ID, r LogRequest) (io.ReadCloser, error)
	// Exec runs a command in an instance. See Allocations.Exec.
	Exec(ctx context.Context, allocation ID, r ExecRequest) (io.ReadWriteCloser, error)
	// Stats returns the machine's current load.
	Stats(ctx context.Context) (*NodeLoad, error)
	// Facts collects machine facts for Doctor.Diagnose.
	Facts(ctx context.Context, r *FactsRequest) (*MachineFacts, error)
	// Usage returns resource usage and health check status for the given allocations. Allocations that are not running
	// or have nothing to report are omitted.
	Usage(ctx context.Context, allocations []ID) ([]AllocationUsage, error)
	// ImageData returns what the given allocations have written to the VOLUMEs of their images.
	ImageData(ctx context.Context, allocations []ID) ([]ImageData, error)
	// RequestTotals reads the edge process's request counters for the named services; see ServiceName. Services that
	// the node doesn't route to are omitted. It returns an error if the edge process is not running.
	RequestTotals(ctx context.Context, services []string) (map[string]RequestTotal, error)
	// EphemeralDisk streams a terminal allocation's sticky directory. If the taken argument is true, it deletes the
	// directory instead and returns nil. See DataMigrator.
	EphemeralDisk(ctx context.Context, allocation ID, taken bool) (io.ReadCloser, error)
	// Volume performs one step of creating, moving or deleting a volume.
	Volume(ctx context.Context, c VolumeChange) (*VolumeDone, error)
	// SendVolume streams the contents of the named volume in the format defined by package client/migrate. The volume
	// must not be in use.
	SendVolume(ctx context.Context, name string) (io.ReadCloser, error)
	// ReceiveVolume creates a volume from a stream produced by SendVolume. The volume does not become visible until all
	// its data is on disk.
	ReceiveVolume(ctx context.Context, c VolumeChange, data io.Reader) error
}

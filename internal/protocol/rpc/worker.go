package rpc

import (
	"context"
	"io"
	"iter"
	"net/http"
	"time"

	"cube/api"
	"cube/internal/model"
)

// Worker is the API that nodes provide to servers. Requests travel over the session that the node keeps open.
type Worker interface {
	// Ping returns immediately. A response shows that the node's process is alive.
	Ping(ctx context.Context) error
	Logs(ctx context.Context, allocation api.ID, r api.LogRequest) (io.ReadCloser, error)
	// Exec runs a command in an instance. See Allocations.Exec.
	Exec(ctx context.Context, allocation api.ID, r api.ExecRequest) (io.ReadWriteCloser, error)
	// Stats returns the machine's current load.
	Stats(ctx context.Context) (*api.NodeLoad, error)
	// Facts collects machine facts for StatusReader.Diagnose.
	Facts(ctx context.Context, r *model.FactsRequest) (*model.MachineFacts, error)
	// Usage returns resource usage and health check status for the given allocations. Allocations that are not running
	// or have nothing to report are omitted.
	Usage(ctx context.Context, allocations []api.ID) ([]model.AllocationUsage, error)
	// AccessLog reads the requests that the edge process remembers.
	AccessLog(ctx context.Context, q *AccessLogQuery) (*AccessLog, error)
	// RequestSamples returns the latest requests that the node's edge has sent to each version of a service.
	RequestSamples(ctx context.Context, service string) ([]model.RequestSample, error)
	// Paths returns what the node's edge has counted for the paths of a job.
	Paths(ctx context.Context, job string) (*Paths, error)
	// SearchLogs is the node's part of api.LogSearcher.
	SearchLogs(ctx context.Context, q LogSearch) (iter.Seq[api.LogEntry], error)
	// History returns the usage and traffic that the node has recorded.
	History(ctx context.Context, q HistoryQuery) (*History, error)
	// LookUpTag finds out what an image's tag stands for. It returns CodeNotSupported if the driver uses no registries.
	LookUpTag(ctx context.Context, q model.TagQuery) (*model.TagAnswer, error)
	// FindConflicts says what on the machine is in a job's way. It returns CodeNotSupported if the driver can't tell.
	FindConflicts(ctx context.Context, q model.ConflictQuery) ([]model.Conflict, error)
	// RequestTotals reads the edge process's request counters for the named services; see ServiceName. Services that
	// the node doesn't route to are omitted. It returns an error if the edge process is not running.
	RequestTotals(ctx context.Context, services []string) (map[string]RequestTotal, error)
	// SetEdgeMode returns once the node has saved the mode and opened its ports. The node then registers again.
	SetEdgeMode(ctx context.Context, mode api.EdgeMode) error
	// Volume performs one step of creating, moving or deleting a volume.
	Volume(ctx context.Context, c model.VolumeChange) (*model.VolumeDone, error)
	// SendVolume streams the contents of the named volume in the format of package volumetar. The volume
	// must not be in use.
	SendVolume(ctx context.Context, name string) (io.ReadCloser, error)
	// ReceiveVolume creates a volume from a stream produced by SendVolume. The volume does not become visible until all
	// its data is on disk.
	ReceiveVolume(ctx context.Context, c model.VolumeChange, data io.Reader) error
	// BackUpVolume backs up a volume. The node can use the repository, which serves restic's REST protocol at "/",
	// until the call returns. Calls to progress don't overlap, and only have a stage and sizes.
	BackUpVolume(ctx context.Context, o BackupOrder, repository http.Handler,
		progress func(api.VolumeBackupProgress)) (*BackupResult, error)
	// RestoreVolume is like ReceiveVolume, with a backup as the source. VolumeProgress and VolumeDiscard work in the
	// same way. If the node already has the volume, even an empty or configured one, the volume keeps its identity, and
	// the restored files wait beside its own until model.VolumeInstall. Errors with CodeConflict are final.
	RestoreVolume(ctx context.Context, o RestoreOrder, repository http.Handler) error
}

// RequestTotal is a reading of an edge's request counter for one service. The average number of requests in flight is
// computed from two readings. Reading doesn't reset the counter, so any server can read it.
type RequestTotal struct {
	// Counter identifies the counter. It changes when the counter is reset, for example when the edge process restarts.
	Counter uint64
	Elapsed time.Duration // the counter's age, according to the edge's monotonic clock
	// Busy is the sum of the durations of all requests, including those still in flight. It wraps around on overflow,
	// so only differences are meaningful.
	Busy time.Duration
}

// AverageSince returns the average number of requests in flight since an earlier reading. It returns false if the
// readings are from different counters or out of order.
func (t RequestTotal) AverageSince(earlier RequestTotal) (float64, bool) {
	busy := t.Busy - earlier.Busy
	elapsed := t.Elapsed - earlier.Elapsed
	outOfOrder := elapsed <= 0 || busy < 0
	if t.Counter != earlier.Counter || outOfOrder {
		return 0, false
	}
	return float64(busy) / float64(elapsed), true
}

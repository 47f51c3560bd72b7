package client

import (
	"context"
	"io"
	"iter"
	"net/http"

	"cube/api"
	"cube/client/workloads/conflicts"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// Ping implements rpc.Worker. A reply proves that the client is alive.
func (c *Client) Ping(ctx context.Context) error { return ctx.Err() }

// Stats returns the current load of the node.
func (c *Client) Stats(ctx context.Context) (*api.NodeLoad, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	load, err := c.cfg.Machine.Load(c.cfg.DataDir)
	if err != nil {
		return nil, api.Errorf(api.CodeInternal, "failed to measure resource usage on node %s: %w", c.cfg.Name, err)
	}
	return load, nil
}

// AccessLog implements rpc.Worker.
func (c *Client) AccessLog(ctx context.Context, q *rpc.AccessLogQuery) (*rpc.AccessLog, error) {
	if c.cfg.AccessLog == nil {
		return nil, api.Errorf(api.CodeNotSupported, "this node has no edge process")
	}
	return c.cfg.AccessLog(ctx, q)
}

// RequestTotals reads the edge process's request counters for the named services.
func (c *Client) RequestTotals(ctx context.Context, services []string) (map[string]rpc.RequestTotal, error) {
	if c.cfg.EdgeProcess == nil {
		return nil, api.Errorf(api.CodeNotSupported, "this node has no edge process")
	}
	return c.cfg.EdgeProcess.RequestTotals(ctx, services)
}

// Exec implements rpc.Worker.
func (c *Client) Exec(ctx context.Context, allocation api.ID, r api.ExecRequest) (io.ReadWriteCloser, error) {
	return c.consoles.Exec(ctx, allocation, r)
}

// Logs implements rpc.Worker.
func (c *Client) Logs(ctx context.Context, allocation api.ID, r api.LogRequest) (io.ReadCloser, error) {
	return c.logs.Logs(ctx, allocation, r)
}

// SearchLogs implements rpc.Worker.
func (c *Client) SearchLogs(ctx context.Context, q rpc.LogSearch) (iter.Seq[api.LogEntry], error) {
	return c.logHistory.Search(ctx, q), nil
}

// Paths implements rpc.Worker.
func (c *Client) Paths(ctx context.Context, job string) (*rpc.Paths, error) {
	if c.cfg.Paths == nil {
		return nil, api.Errorf(api.CodeNotSupported, "this node has no edge process")
	}
	return c.cfg.Paths(ctx, job)
}

// Usage implements rpc.Worker.
func (c *Client) Usage(ctx context.Context, allocations []api.ID) ([]model.AllocationUsage, error) {
	return c.metering.Usage(ctx, allocations)
}

// History implements rpc.Worker.
func (c *Client) History(ctx context.Context, q rpc.HistoryQuery) (*rpc.History, error) {
	return c.metering.History(ctx, q)
}

// Volume implements rpc.Worker.
func (c *Client) Volume(ctx context.Context, change model.VolumeChange) (*model.VolumeDone, error) {
	return c.storage.Volume(ctx, change)
}

// SendVolume implements rpc.Worker.
func (c *Client) SendVolume(ctx context.Context, name string) (io.ReadCloser, error) {
	return c.storage.SendVolume(ctx, name)
}

// ReceiveVolume implements rpc.Worker.
func (c *Client) ReceiveVolume(ctx context.Context, change model.VolumeChange, data io.Reader) error {
	return c.storage.ReceiveVolume(ctx, change, data)
}

// BackUpVolume implements rpc.Worker.
func (c *Client) BackUpVolume(ctx context.Context, o rpc.BackupOrder, repository http.Handler,
	progress func(api.VolumeBackupProgress)) (*rpc.BackupResult, error) {
	return c.storage.BackUpVolume(ctx, o, repository, progress)
}

// RestoreVolume implements rpc.Worker.
func (c *Client) RestoreVolume(ctx context.Context, o rpc.RestoreOrder, repository http.Handler) error {
	return c.storage.RestoreVolume(ctx, o, repository)
}

// RequestSamples implements rpc.Worker.
func (c *Client) RequestSamples(ctx context.Context, service string) ([]model.RequestSample, error) {
	if c.cfg.Outcomes == nil {
		return nil, nil
	}
	return c.cfg.Outcomes.RequestSamples(ctx, service)
}

// SetEdgeMode implements rpc.Worker.
func (c *Client) SetEdgeMode(ctx context.Context, mode api.EdgeMode) error {
	if c.cfg.SetEdgeMode == nil {
		return api.Errorf(api.CodeNotSupported, "node %s has no edge process", c.cfg.Name)
	}
	defer c.FingerprintSoon()
	return c.cfg.SetEdgeMode(ctx, mode)
}

// LookUpTag implements rpc.Worker.
func (c *Client) LookUpTag(ctx context.Context, q model.TagQuery) (*model.TagAnswer, error) {
	return c.images.LookUpTag(ctx, q)
}

// FindConflicts implements rpc.Worker.
func (c *Client) FindConflicts(ctx context.Context, q model.ConflictQuery) ([]model.Conflict, error) {
	return conflicts.Find(ctx, c.drivers, c.cfg.EdgeProcess, q)
}

// Facts implements rpc.Worker.
func (c *Client) Facts(ctx context.Context, r *model.FactsRequest) (*model.MachineFacts, error) {
	return c.doctor.Facts(ctx, r), nil
}

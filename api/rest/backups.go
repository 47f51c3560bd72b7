package rest

import (
	"context"
	"net/http"

	"cube/api"
)

func (h *handler) backupRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/operator/backups", summary: "List backups",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "backup.list",
		signature: api.Cluster.ListBackups,
		handler: h.unindexedRead(func(ctx context.Context) (any, error) {
			return h.cluster.ListBackups(ctx)
		}),
	}, {
		Pattern: "POST /v1/operator/backups", summary: "Write a backup to every store",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "backup.now",
		signature: api.Cluster.BackUp,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.BackupList, error) {
			return h.cluster.BackUp(ctx, m)
		}),
	}, {
		Pattern: "POST /v1/operator/backups/{name}/restore", summary: "Restore a backup",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "backup.restore",
		signature: api.Cluster.RestoreBackup,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, h.cluster.RestoreBackup(ctx, param(r, "name"), restoreOptions(r), m)
		}),
	}}
}

// ListBackups implements api.Backups.
func (c *Client) ListBackups(ctx context.Context) (*api.BackupList, error) {
	v, _, err := get[*api.BackupList](ctx, c, "/v1/operator/backups", api.Query{})
	return v, err
}

// BackUp implements api.Backups.
func (c *Client) BackUp(ctx context.Context, w api.WriteMeta) (*api.BackupList, error) {
	return post[*api.BackupList](ctx, c, "/v1/operator/backups", struct{}{}, w)
}

// RestoreBackup implements api.Backups.
func (c *Client) RestoreBackup(ctx context.Context, name string, o api.RestoreOptions, w api.WriteMeta) error {
	resp, err := c.send(ctx, http.MethodPost, expand("/v1/operator/backups/{name}/restore", name), restoreHeader(o, w),
		nil)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

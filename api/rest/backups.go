package rest

import (
	"context"
	"net/http"

	"cube/api"
)

func (h *handler) backupRoutes(r *router) {
	r.handle(routeBackups, h.unindexedRead(func(ctx context.Context) (any, error) {
		return h.cluster.ListBackups(ctx)
	}))
	r.handle(routeBackUp, write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.BackupList, error) {
		return h.cluster.BackUp(ctx, m)
	}))
	r.handle(routeRestoreBackup, write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
		return struct{}{}, h.cluster.RestoreBackup(ctx, param(r, "name"), restoreOptions(r), m)
	}))
}

// ListBackups implements api.Backups.
func (c *Client) ListBackups(ctx context.Context) (*api.BackupList, error) {
	v, _, err := get[*api.BackupList](ctx, c, routeBackups.path(), api.Query{})
	return v, err
}

// BackUp implements api.Backups.
func (c *Client) BackUp(ctx context.Context, w api.WriteMeta) (*api.BackupList, error) {
	return post[*api.BackupList](ctx, c, routeBackUp.path(), struct{}{}, w)
}

// RestoreBackup implements api.Backups.
func (c *Client) RestoreBackup(ctx context.Context, name string, o api.RestoreOptions, w api.WriteMeta) error {
	resp, err := c.send(ctx, http.MethodPost, routeRestoreBackup.path(name), restoreHeader(o, w), nil)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

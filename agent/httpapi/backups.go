package httpapi

import (
	"context"
	"net/http"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) backupRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/operator/backups", summary: "List backups",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "backup.list", safeForBrowsers: true,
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
			return struct{}{}, h.cluster.RestoreBackup(ctx, httpio.Param(r, "name"), restoreOptions(r), m)
		}),
	}}
}

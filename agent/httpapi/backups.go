package httpapi

import (
	"context"
	"net/http"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) backupRoutes(service api.Backups) []Route {
	return []Route{{
		Pattern: "GET /v1/operator/backups", summary: "List backups",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "backup.list", safeForBrowsers: true,
		signature: service.ListBackups,
		handler: h.unindexedRead(func(r *http.Request) (any, error) {
			return service.ListBackups(r.Context())
		}),
	}, {
		Pattern: "POST /v1/operator/backups", summary: "Write a backup to every store",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "backup.now",
		signature: service.BackUp,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.BackupList, error) {
			return service.BackUp(ctx, m)
		}),
	}, {
		Pattern: "POST /v1/operator/backups/{name}/restore", summary: "Restore a backup",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "backup.restore",
		signature: service.RestoreBackup,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, service.RestoreBackup(ctx, httpio.Param(r, "name"), restoreOptions(r), m)
		}),
	}}
}

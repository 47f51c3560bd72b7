package httpapi

import (
	"context"
	"net/http"

	"cube/api"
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
		Pattern: "POST /v1/operator/backups/find", summary: "List the backups in given stores",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "backup.find",
		handler: writeBody("", withoutMeta(service.FindBackups)),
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
		signature: func(context.Context, string, api.GivenStores, api.WriteMeta) error { return nil },
		body:      optionalBody,
		handler:   restoreBackup(service),
	}}
}

func restoreBackup(service api.Backups) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		o := restoreOptions(r)
		writeOptions("name", func(ctx context.Context, name string, in api.GivenStores,
			m api.WriteMeta) (struct{}, error) {
			o.GivenStores = in
			return struct{}{}, service.RestoreBackup(ctx, name, o, m)
		}).ServeHTTP(w, r)
	}
}

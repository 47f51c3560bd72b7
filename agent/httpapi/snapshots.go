package httpapi

import (
	"context"
	"io"
	"net/http"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

// maxSnapshotBody is the maximum size of an uploaded snapshot. The limit can be generous because uploads are written to
// disk.
const maxSnapshotBody = 4 << 30

func (h *handler) snapshotRoutes(service api.Snapshots) []Route {
	return []Route{{
		Pattern: "GET /v1/operator/snapshot", summary: "Download a snapshot",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "snapshot.save", sensitive: true,
		signature: service.SaveSnapshot, media: mediaBinary,
		handler: saveSnapshot(service),
	}, {
		Pattern: "PUT /v1/operator/snapshot", summary: "Restore a snapshot",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "snapshot.restore",
		signature: service.RestoreSnapshot, body: rawBody,
		handler: restoreSnapshot(service),
	}, {
		Pattern: "GET /v1/operator/hold", summary: "Show how the nodes differ from a restored state",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "cluster.hold",
		signature: service.Hold,
		handler:   h.unindexedRead(func(r *http.Request) (any, error) { return service.Hold(r.Context()) }),
	}, {
		Pattern: "POST /v1/operator/resume", summary: "End the hold after a restore",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "cluster.resume",
		signature: service.Resume,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, service.Resume(ctx, m)
		}),
	}}
}

func saveSnapshot(service api.Snapshots) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := service.SaveSnapshot(r.Context())
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		defer body.Close()
		w.Header().Set("Content-Type", "application/octet-stream")
		if _, err := io.Copy(w, body); err != nil {
			panic(http.ErrAbortHandler) // Abort the response so that the client knows the snapshot is incomplete.
		}
	}
}

func restoreSnapshot(service api.Snapshots) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			if r.ContentLength > maxSnapshotBody {
				return struct{}{}, api.Errorf(api.CodeTooLarge, "the snapshot is %d bytes; the limit is %d",
					r.ContentLength, int64(maxSnapshotBody))
			}
			body := http.MaxBytesReader(w, r.Body, maxSnapshotBody)
			return struct{}{}, service.RestoreSnapshot(ctx, body, restoreOptions(r), m)
		})(w, r)
	}
}

// restoreOptions is the inverse of restoreHeader.
func restoreOptions(r *http.Request) api.RestoreOptions {
	key := r.Header.Get(rest.HeaderRecoveryKey)
	if key == rest.NoRecoveryKey {
		return api.RestoreOptions{WithoutKey: true}
	}
	return api.RestoreOptions{RecoveryKey: key}
}

package rest

import (
	"context"
	"io"
	"net/http"

	"cube/api"
)

// maxSnapshotBody is the maximum size of an uploaded snapshot. The limit can be generous because uploads are written to
// disk.
const maxSnapshotBody = 4 << 30

// headerRecoveryKey holds the recovery key for a snapshot or backup, or noRecoveryKey to restore it without one.
const (
	headerRecoveryKey = "X-Cube-Recovery-Key"
	noRecoveryKey     = "none"
)

func (h *handler) saveSnapshot(w http.ResponseWriter, r *http.Request) {
	body, err := h.cluster.SaveSnapshot(r.Context())
	if err != nil {
		WriteError(w, err)
		return
	}
	defer body.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	if _, err := io.Copy(w, body); err != nil {
		panic(http.ErrAbortHandler) // Abort the response so that the client knows the snapshot is incomplete.
	}
}

func (h *handler) restoreSnapshot(w http.ResponseWriter, r *http.Request) {
	write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
		if r.ContentLength > maxSnapshotBody {
			return struct{}{}, api.Errorf(api.CodeTooLarge, "the snapshot is %d bytes; the limit is %d",
				r.ContentLength, int64(maxSnapshotBody))
		}
		body := http.MaxBytesReader(w, r.Body, maxSnapshotBody)
		return struct{}{}, h.cluster.RestoreSnapshot(ctx, body, restoreOptions(r), m)
	})(w, r)
}

// restoreOptions is the inverse of restoreHeader.
func restoreOptions(r *http.Request) api.RestoreOptions {
	key := r.Header.Get(headerRecoveryKey)
	if key == noRecoveryKey {
		return api.RestoreOptions{WithoutKey: true}
	}
	return api.RestoreOptions{RecoveryKey: key}
}

func restoreHeader(o api.RestoreOptions, w api.WriteMeta) http.Header {
	header := http.Header{}
	setMeta(header, w)
	if o.RecoveryKey != "" {
		header.Set(headerRecoveryKey, o.RecoveryKey)
	} else if o.WithoutKey {
		header.Set(headerRecoveryKey, noRecoveryKey)
	}
	return header
}

// SaveSnapshot implements api.Operator.
func (c *Client) SaveSnapshot(ctx context.Context) (io.ReadCloser, error) {
	resp, err := c.send(ctx, http.MethodGet, "/v1/operator/snapshot", nil, nil)
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// RestoreSnapshot implements api.Operator.
func (c *Client) RestoreSnapshot(ctx context.Context, r io.Reader, o api.RestoreOptions, w api.WriteMeta) error {
	header := restoreHeader(o, w)
	header.Set("Content-Type", "application/octet-stream")
	resp, err := c.send(ctx, http.MethodPut, "/v1/operator/snapshot", header, r)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

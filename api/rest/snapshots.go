package rest

import (
	"context"
	"io"
	"net/http"

	"cube/api"
)

func restoreHeader(o api.RestoreOptions, w api.WriteMeta) http.Header {
	header := http.Header{}
	setMeta(header, w)
	if o.RecoveryKey != "" {
		header.Set(HeaderRecoveryKey, o.RecoveryKey)
	} else if o.WithoutKey {
		header.Set(HeaderRecoveryKey, NoRecoveryKey)
	}
	return header
}

// SaveSnapshot streams a consistent snapshot of the cluster's state, with its checksum. The caller must close the
// stream.
func (c *Client) SaveSnapshot(ctx context.Context) (io.ReadCloser, error) {
	return c.Download(ctx, "/v1/operator/snapshot")
}

// RestoreSnapshot replaces the entire state with a snapshot and starts a new epoch. If the snapshot is corrupt or uses
// a newer format, it is rejected and the state is left unchanged. RestoreSnapshot returns [api.CodeConflict] if it
// needs a recovery key.
func (c *Client) RestoreSnapshot(ctx context.Context, r io.Reader, o api.RestoreOptions, w api.WriteMeta) error {
	header := restoreHeader(o, w)
	header.Set("Content-Type", "application/octet-stream")
	resp, err := c.send(ctx, http.MethodPut, "/v1/operator/snapshot", header, r)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

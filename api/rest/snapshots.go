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

// RestoreSnapshot gives a snapshot to servers that are empty or on hold. The cluster is then on hold until
// [Client.Resume]. A snapshot that is corrupt or has a newer format changes nothing. RestoreSnapshot returns
// [api.CodeConflict] if it needs a recovery key.
func (c *Client) RestoreSnapshot(ctx context.Context, r io.Reader, o api.RestoreOptions, w api.WriteMeta) error {
	header := restoreHeader(o, w)
	header.Set("Content-Type", "application/octet-stream")
	resp, err := c.send(ctx, http.MethodPut, "/v1/operator/snapshot", header, r)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// Hold returns how the nodes differ from a restored state.
func (c *Client) Hold(ctx context.Context) (*api.Hold, error) {
	v, _, err := get[*api.Hold](ctx, c, "/v1/operator/hold", api.Query{})
	return v, err
}

// Resume ends the hold, if there is one. It returns [api.CodeBusy] while absent nodes still have time to report.
func (c *Client) Resume(ctx context.Context, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, "/v1/operator/resume", struct{}{}, w)
	return err
}

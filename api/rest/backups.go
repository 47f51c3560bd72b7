package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"

	"cube/api"
)

// ListBackups reads the verified backups that the cluster's key opens from all stores.
func (c *Client) ListBackups(ctx context.Context) (*api.BackupList, error) {
	v, _, err := get[*api.BackupList](ctx, c, "/v1/operator/backups", api.Query{})
	return v, err
}

// FindBackups is like [Client.ListBackups], but can use other stores, and another cluster's key.
func (c *Client) FindBackups(ctx context.Context, in api.BackupSearch) (*api.BackupList, error) {
	return post[*api.BackupList](ctx, c, "/v1/operator/backups/find", in, api.WriteMeta{})
}

// BackUp writes a backup to every store and verifies it. A failure in one store doesn't affect the others.
func (c *Client) BackUp(ctx context.Context, w api.WriteMeta) (*api.BackupList, error) {
	return post[*api.BackupList](ctx, c, "/v1/operator/backups", struct{}{}, w)
}

// RestoreBackup is like [Client.RestoreSnapshot], but reads the named backup from the first store that has an intact
// copy. A backup can't be restored without its key.
func (c *Client) RestoreBackup(ctx context.Context, name string, o api.RestoreOptions, w api.WriteMeta) error {
	body, err := json.Marshal(o.GivenStores)
	if err != nil {
		return err
	}
	header := restoreHeader(o, w)
	header.Set("Content-Type", "application/json")
	resp, err := c.send(ctx, http.MethodPost, expand("/v1/operator/backups/{name}/restore", name), header,
		bytes.NewReader(body))
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

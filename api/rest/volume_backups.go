package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"

	"cube/api"
)

// BackupUpdate is a line in the response to a request that works on a volume's backups. Empty objects keep the
// connection alive. A response that ends before a line with Done was cut off.
type BackupUpdate struct {
	Progress  *api.VolumeBackupProgress `json:",omitempty"`
	Done      bool                      `json:",omitempty"`
	Backups   []api.VolumeBackup        `json:",omitempty"`
	Rehearsal *api.Rehearsal            `json:",omitempty"`
	Error     *api.Error                `json:",omitempty"`
}

// BackupDownload is a request for a part of a backup. See api.VolumeBackups.
type BackupDownload struct {
	api.VolumeBackupSelector
	Path string `json:",omitempty"`
}

// BackUpVolume backs up the selected copies of a volume to every store, and blocks until that has ended. It returns an
// error unless all of them succeeded. Calls to progress don't overlap.
func (c *Client) BackUpVolume(ctx context.Context, name string, of api.VolumeBackupSelector,
	progress func(api.VolumeBackupProgress), w api.WriteMeta) ([]api.VolumeBackup, error) {
	last, err := c.lastUpdate(ctx, expand("/v1/volumes/{name}/backups", name), of, progress, w)
	return last.Backups, err
}

// VerifyVolumeBackups reads back all stored data of a volume, and returns an error if any of it is damaged.
func (c *Client) VerifyVolumeBackups(ctx context.Context, name string, of api.VolumeBackupSelector,
	w api.WriteMeta) error {
	_, err := c.lastUpdate(ctx, expand("/v1/volumes/{name}/backups/verify", name), of, nil, w)
	return err
}

// ExpireVolumeBackups brings [api.VolumeBackup.Expires] forward, and deletes the backups that are no longer kept. It
// returns those whose expiry has changed.
func (c *Client) ExpireVolumeBackups(ctx context.Context, name string, r api.VolumeBackupExpiry,
	w api.WriteMeta) ([]api.VolumeBackup, error) {
	last, err := c.lastUpdate(ctx, expand("/v1/volumes/{name}/backups/expire", name), r, nil, w)
	return last.Backups, err
}

// RehearseVolumeBackup runs a task on a copy of its backups, and blocks until that has passed or failed. An error means
// that there is no result. Calls to progress don't overlap.
func (c *Client) RehearseVolumeBackup(ctx context.Context, name string, r api.RehearsalRequest,
	progress func(api.VolumeBackupProgress), w api.WriteMeta) (*api.Rehearsal, error) {
	last, err := c.lastUpdate(ctx, expand("/v1/volumes/{name}/backups/rehearse", name), r, progress, w)
	return last.Rehearsal, err
}

// PlanNodeRecovery says how the cluster can continue without a lost node, given by name or ID. It changes nothing, and
// needs no store. It returns [api.CodeConflict] if the node is connected.
func (c *Client) PlanNodeRecovery(ctx context.Context, node string) (*api.NodeRecovery, error) {
	v, _, err := get[*api.NodeRecovery](ctx, c, expand("/v1/nodes/{id}/recovery", node), api.Query{})
	return v, err
}

// RecoverNode begins the accepted restores of a lost node's volumes, and returns what is still to do. Once they have
// ended, the leader releases the other volumes and the node's locks, as does another call. The node is not removed.
func (c *Client) RecoverNode(ctx context.Context, node string, r api.RecoveryRequest,
	w api.WriteMeta) (*api.NodeRecovery, error) {
	return post[*api.NodeRecovery](ctx, c, expand("/v1/nodes/{id}/recovery", node), r, w)
}

func (c *Client) lastUpdate(ctx context.Context, path string, request any,
	progress func(api.VolumeBackupProgress), w api.WriteMeta) (BackupUpdate, error) {
	body, _ := json.Marshal(request) // strings and numbers can always be encoded
	header := http.Header{"Content-Type": {"application/json"}}
	setMeta(header, w)
	resp, err := c.send(ctx, http.MethodPost, path, header, bytes.NewReader(body))
	if err != nil {
		return BackupUpdate{}, err
	}
	defer resp.Body.Close()
	lines := json.NewDecoder(resp.Body)
	for {
		var u BackupUpdate
		err := lines.Decode(&u)
		switch {
		case err != nil:
			return u, cmp.Or[error](ctx.Err(), api.Errorf(api.CodeUnknown,
				"the connection to the leader was lost before it had finished"))
		case u.Error != nil:
			return u, u.Error
		case u.Done:
			return u, nil
		case u.Progress != nil && progress != nil:
			progress(*u.Progress)
		}
	}
}

// ListVolumeBackups reads the signed records of a volume's backups from all stores. An empty name selects all volumes
// that the caller can see.
func (c *Client) ListVolumeBackups(ctx context.Context, name string,
	of api.VolumeBackupSelector) (*api.VolumeBackupList, error) {
	path := "/v1/volume-backups" + selectorQuery(of) + "&volume=" + url.QueryEscape(name)
	v, _, err := get[*api.VolumeBackupList](ctx, c, path, api.Query{})
	return v, err
}

// RestoreVolume starts a move whose source is a backup. See [Client.ListVolumeMoves] for its progress. It returns
// [api.CodeDataLoss] if the restore would take the place of data without consent.
func (c *Client) RestoreVolume(ctx context.Context, name string, r api.VolumeRestoreRequest,
	w api.WriteMeta) (*api.VolumeMove, error) {
	return post[*api.VolumeMove](ctx, c, expand("/v1/volumes/{name}/restore", name), r, w)
}

// ReadVolumeBackup streams a file from a backup, or a directory as a tar archive. An empty path selects the dump, or
// the whole volume. If the data is damaged or incomplete, Read returns an error other than io.EOF.
func (c *Client) ReadVolumeBackup(ctx context.Context, name string, of api.VolumeBackupSelector,
	path string) (io.ReadCloser, error) {
	body, _ := json.Marshal(BackupDownload{of, path}) // strings can always be encoded
	resp, err := c.send(ctx, http.MethodPost, expand("/v1/volumes/{name}/backups/data", name),
		http.Header{"Content-Type": {"application/json"}}, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// VolumeRepositories returns what the restic program needs to read a volume's backups without Cube.
func (c *Client) VolumeRepositories(ctx context.Context, name string,
	of api.VolumeBackupSelector) ([]api.VolumeRepository, error) {
	path := expand("/v1/volumes/{name}/backups/password", name) + selectorQuery(of)
	v, _, err := get[[]api.VolumeRepository](ctx, c, path, api.Query{})
	return v, err
}

func selectorQuery(of api.VolumeBackupSelector) string {
	return "?" + url.Values{"instance": {of.Instance}, "backup": {of.Backup}}.Encode()
}

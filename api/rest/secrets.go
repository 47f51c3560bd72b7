package rest

import (
	"context"
	"net/http"
	"strconv"

	"cube/api"
)

// ListSecrets returns the secrets visible to the caller, sorted by name.
func (c *Client) ListSecrets(ctx context.Context, q api.Query) ([]*api.Secret, api.ReadMeta, error) {
	return get[[]*api.Secret](ctx, c, "/v1/secrets", q)
}

// Secret describes a secret and its versions, without their values.
func (c *Client) Secret(ctx context.Context, name string, q api.Query) (*api.Secret, api.ReadMeta, error) {
	return get[*api.Secret](ctx, c, expand("/v1/secrets/{name}", name), q)
}

// SecretValue returns the value of the given secret version. Version 0 selects the current version.
func (c *Client) SecretValue(ctx context.Context, name string, version uint64) (*api.SecretValue, error) {
	query := "?version=" + strconv.FormatUint(version, 10)
	v, _, err := get[*api.SecretValue](ctx, c, expand("/v1/secrets/{name}/value", name)+query, api.Query{})
	return v, err
}

// SetSecret stores a value and rolls it out to the jobs that use the secret. Setting the current value again does not
// create a version.
func (c *Client) SetSecret(ctx context.Context, name string, value []byte, w api.WriteMeta) (*api.SecretChange, error) {
	header := http.Header{"Content-Type": {"application/octet-stream"}}
	return write[*api.SecretChange](ctx, c, http.MethodPut, expand("/v1/secrets/{name}", name), header, value, w)
}

// SetSecrets is like SetSecret for several secrets. It stores all or none, and each job gets one new version.
func (c *Client) SetSecrets(ctx context.Context, r api.SecretBatch, w api.WriteMeta) (*api.SecretChange, error) {
	return post[*api.SecretChange](ctx, c, "/v1/secrets", r, w)
}

// RevertSecret is like SetSecret, but takes the value from an earlier version.
func (c *Client) RevertSecret(ctx context.Context, name string, r api.SecretRevert,
	w api.WriteMeta) (*api.SecretChange, error) {
	return post[*api.SecretChange](ctx, c, expand("/v1/secrets/{name}/revert", name), r, w)
}

// DeleteSecret deletes all versions of a secret. It returns [api.CodeConflict] if a job needs the secret.
func (c *Client) DeleteSecret(ctx context.Context, name string, w api.WriteMeta) error {
	_, err := write[struct{}](ctx, c, http.MethodDelete, expand("/v1/secrets/{name}", name), http.Header{}, nil, w)
	return err
}

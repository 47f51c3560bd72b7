package rest

import (
	"context"
	"net/http"
	"strconv"

	"cube/api"
)

// ListSecrets implements api.Secrets.
func (c *Client) ListSecrets(ctx context.Context, q api.Query) ([]*api.Secret, api.ReadMeta, error) {
	return get[[]*api.Secret](ctx, c, "/v1/secrets", q)
}

// Secret implements api.Secrets.
func (c *Client) Secret(ctx context.Context, name string, q api.Query) (*api.Secret, api.ReadMeta, error) {
	return get[*api.Secret](ctx, c, expand("/v1/secrets/{name}", name), q)
}

// SecretValue implements api.Secrets.
func (c *Client) SecretValue(ctx context.Context, name string, version uint64) (*api.SecretValue, error) {
	query := "?version=" + strconv.FormatUint(version, 10)
	v, _, err := get[*api.SecretValue](ctx, c, expand("/v1/secrets/{name}/value", name)+query, api.Query{})
	return v, err
}

// SetSecret implements api.Secrets.
func (c *Client) SetSecret(ctx context.Context, name string, value []byte, w api.WriteMeta) (*api.SecretChange, error) {
	header := http.Header{"Content-Type": {"application/octet-stream"}}
	return write[*api.SecretChange](ctx, c, http.MethodPut, expand("/v1/secrets/{name}", name), header, value, w)
}

// SetSecrets implements api.Secrets.
func (c *Client) SetSecrets(ctx context.Context, r api.SecretBatch, w api.WriteMeta) (*api.SecretChange, error) {
	return post[*api.SecretChange](ctx, c, "/v1/secrets", r, w)
}

// RevertSecret implements api.Secrets.
func (c *Client) RevertSecret(ctx context.Context, name string, r api.SecretRevert,
	w api.WriteMeta) (*api.SecretChange, error) {
	return post[*api.SecretChange](ctx, c, expand("/v1/secrets/{name}/revert", name), r, w)
}

// DeleteSecret implements api.Secrets.
func (c *Client) DeleteSecret(ctx context.Context, name string, w api.WriteMeta) error {
	_, err := write[struct{}](ctx, c, http.MethodDelete, expand("/v1/secrets/{name}", name), http.Header{}, nil, w)
	return err
}

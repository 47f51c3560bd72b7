package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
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
	setMeta(header, w)
	resp, err := c.send(ctx, http.MethodPut, expand("/v1/secrets/{name}", name), header, bytes.NewReader(value))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	change := &api.SecretChange{}
	if err := json.NewDecoder(resp.Body).Decode(change); err != nil {
		return nil, fmt.Errorf("failed to read the response from %s: %w", c.address, err)
	}
	return change, nil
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
	header := http.Header{}
	setMeta(header, w)
	resp, err := c.send(ctx, http.MethodDelete, expand("/v1/secrets/{name}", name), header, nil)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

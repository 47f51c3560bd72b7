package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"cube/api"
)

func (h *handler) secretRoutes(r *router) {
	r.handle(routeSecrets, listAll(h, h.cluster.ListSecrets))
	r.handle(routeSecret, read(h, "name", h.cluster.Secret))
	r.handleAudited(routeSecretValue, h.secretValue)
	r.handle(routeSetSecret, write(h.setSecret))
	r.handle(routeRevertSecret, writeOptions("name", h.cluster.RevertSecret))
	r.handle(routeDeleteSecret, write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
		return struct{}{}, h.cluster.DeleteSecret(ctx, param(r, "name"), m)
	}))
}

// setSecret reads the value from the raw request body. This allows binary values, and keeps them out of parser error
// messages.
func (h *handler) setSecret(ctx context.Context, r *http.Request, m api.WriteMeta) (*api.SecretChange, error) {
	value, err := io.ReadAll(io.LimitReader(r.Body, api.MaxSecretSize+1))
	if err != nil {
		return nil, api.Errorf(api.CodeInvalid, "failed to read the secret value: %w", err)
	}
	return h.cluster.SetSecret(ctx, param(r, "name"), value, m)
}

// secretValue serves a secret's value. It doesn't use the read helper, because a value must never be shared between
// requests or cached.
func (h *handler) secretValue(w http.ResponseWriter, r *http.Request) {
	text := cmp.Or(r.URL.Query().Get("version"), "0")
	version, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		writeError(w, api.Errorf(api.CodeInvalid, "version must be a number, got %.40q", text))
		return
	}
	v, err := h.cluster.SecretValue(r.Context(), param(r, "name"), version)
	if err != nil {
		writeError(w, err)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	writeJSON(w, http.StatusOK, v)
}

// ListSecrets implements api.Secrets.
func (c *Client) ListSecrets(ctx context.Context, q api.Query) ([]*api.Secret, api.ReadMeta, error) {
	return get[[]*api.Secret](ctx, c, routeSecrets.path(), q)
}

// Secret implements api.Secrets.
func (c *Client) Secret(ctx context.Context, name string, q api.Query) (*api.Secret, api.ReadMeta, error) {
	return get[*api.Secret](ctx, c, routeSecret.path(name), q)
}

// SecretValue implements api.Secrets.
func (c *Client) SecretValue(ctx context.Context, name string, version uint64) (*api.SecretValue, error) {
	query := "?version=" + strconv.FormatUint(version, 10)
	v, _, err := get[*api.SecretValue](ctx, c, routeSecretValue.path(name)+query, api.Query{})
	return v, err
}

// SetSecret implements api.Secrets.
func (c *Client) SetSecret(ctx context.Context, name string, value []byte, w api.WriteMeta) (*api.SecretChange, error) {
	header := http.Header{"Content-Type": {"application/octet-stream"}}
	setMeta(header, w)
	resp, err := c.send(ctx, http.MethodPut, routeSetSecret.path(name), header, bytes.NewReader(value))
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

// RevertSecret implements api.Secrets.
func (c *Client) RevertSecret(ctx context.Context, name string, r api.SecretRevert,
	w api.WriteMeta) (*api.SecretChange, error) {
	return post[*api.SecretChange](ctx, c, routeRevertSecret.path(name), r, w)
}

// DeleteSecret implements api.Secrets.
func (c *Client) DeleteSecret(ctx context.Context, name string, w api.WriteMeta) error {
	header := http.Header{}
	setMeta(header, w)
	resp, err := c.send(ctx, http.MethodDelete, routeDeleteSecret.path(name), header, nil)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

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

func (h *handler) secretRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/secrets", summary: "List secrets",
		Capability: api.CapSecretUse, Scope: ScopeFiltered, Action: "secret.list",
		handler: listAll(h, h.cluster.ListSecrets),
	}, {
		Pattern: "GET /v1/secrets/{name}", summary: "List the versions of a secret",
		Capability: api.CapSecretUse, Scope: ScopeName, Action: "secret.history",
		handler: read(h, "name", h.cluster.Secret),
	}, {
		Pattern: "GET /v1/secrets/{name}/value", summary: "Read the value of a secret",
		Capability: api.CapSecretRead, Scope: ScopeName, Action: "secret.get", sensitive: true,
		signature: api.Cluster.SecretValue, query: "version:integer",
		handler: http.HandlerFunc(h.secretValue),
	}, {
		Pattern: "PUT /v1/secrets/{name}", summary: "Set a secret",
		Capability: api.CapSecretWrite, Scope: ScopeName, Action: "secret.set",
		signature: api.Cluster.SetSecret, body: rawBody,
		handler: write(h.setSecret),
	}, {
		Pattern: "POST /v1/secrets/{name}/revert", summary: "Restore an earlier value of a secret",
		Capability: api.CapSecretWrite, Scope: ScopeName, Action: "secret.revert",
		handler: writeOptions("name", h.cluster.RevertSecret),
	}, {
		Pattern: "DELETE /v1/secrets/{name}", summary: "Delete a secret",
		Capability: api.CapSecretWrite, Scope: ScopeName, Action: "secret.delete",
		signature: api.Cluster.DeleteSecret,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, h.cluster.DeleteSecret(ctx, param(r, "name"), m)
		}),
	}}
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
		WriteError(w, api.Errorf(api.CodeInvalid, "version must be a number, got %.40q", text))
		return
	}
	v, err := h.cluster.SecretValue(r.Context(), param(r, "name"), version)
	if err != nil {
		WriteError(w, err)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	writeJSON(w, http.StatusOK, v)
}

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

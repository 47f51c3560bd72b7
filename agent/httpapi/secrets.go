package httpapi

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"strconv"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) secretRoutes(service api.Secrets) []Route {
	return []Route{{
		Pattern: "GET /v1/secrets", summary: "List secrets",
		Capability: api.CapSecretUse, Scope: ScopeFiltered, Action: "secret.list",
		handler: listAll(h, service.ListSecrets),
	}, {
		Pattern: "GET /v1/secrets/{name}", summary: "List the versions of a secret",
		Capability: api.CapSecretUse, Scope: ScopeName, Action: "secret.history",
		handler: read(h, "name", service.Secret),
	}, {
		Pattern: "GET /v1/secrets/{name}/value", summary: "Read the value of a secret",
		Capability: api.CapSecretRead, Scope: ScopeName, Action: "secret.get", sensitive: true,
		signature: service.SecretValue, query: "version:integer",
		handler: secretValue(service),
	}, {
		Pattern: "PUT /v1/secrets/{name}", summary: "Set a secret",
		Capability: api.CapSecretWrite, Scope: ScopeName, Action: "secret.set",
		signature: service.SetSecret, body: rawBody,
		handler: write(setSecret(service)),
	}, {
		Pattern: "POST /v1/secrets", summary: "Set several secrets at once",
		Capability: api.CapSecretWrite, Scope: ScopeFiltered, Action: "secret.set.batch",
		handler: writeBody("", withoutID(service.SetSecrets)),
	}, {
		Pattern: "POST /v1/secrets/{name}/revert", summary: "Restore an earlier value of a secret",
		Capability: api.CapSecretWrite, Scope: ScopeName, Action: "secret.revert",
		handler: writeOptions("name", service.RevertSecret),
	}, {
		Pattern: "DELETE /v1/secrets/{name}", summary: "Delete a secret",
		Capability: api.CapSecretWrite, Scope: ScopeName, Action: "secret.delete",
		signature: service.DeleteSecret,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, service.DeleteSecret(ctx, httpio.Param(r, "name"), m)
		}),
	}}
}

// setSecret reads the value from the raw request body. This allows binary values, and keeps them out of parser error
// messages.
func setSecret(service api.Secrets) requestFunc[*api.SecretChange] {
	return func(ctx context.Context, r *http.Request, m api.WriteMeta) (*api.SecretChange, error) {
		value, err := io.ReadAll(io.LimitReader(r.Body, api.MaxSecretSize+1))
		if err != nil {
			return nil, api.Errorf(api.CodeInvalid, "failed to read the secret value: %w", err)
		}
		return service.SetSecret(ctx, httpio.Param(r, "name"), value, m)
	}
}

// secretValue serves a secret's value. It doesn't use the read helper, because a value must never be shared between
// requests or cached.
func secretValue(service api.Secrets) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		text := cmp.Or(r.URL.Query().Get("version"), "0")
		version, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			httpio.WriteError(w, api.Errorf(api.CodeInvalid, "version must be a number, got %.40q", text))
			return
		}
		v, err := service.SecretValue(r.Context(), httpio.Param(r, "name"), version)
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		httpio.WriteJSON(w, http.StatusOK, v)
	}
}

package httpapi

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
	"cube/internal/lib/share"
)

// readFunc reads from the cluster. id is the path parameter.
type readFunc[T any] func(ctx context.Context, id string, q api.Query) (T, api.ReadMeta, error)

// read returns a handler for a read endpoint. The key argument is the name of the path parameter, or "" if there is
// none.
func read[T any](h *handler, key string, f readFunc[T]) typedHandler {
	serve := func(w http.ResponseWriter, r *http.Request) {
		q, err := parseQuery(r.URL.Query())
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		id := httpio.Param(r, key)
		encoded := func(ctx context.Context, q api.Query) (response, error) {
			v, meta, err := f(ctx, id, q)
			if err != nil {
				return response{}, err
			}
			body, err := h.encode(ctx, v)
			return response{body, meta}, err
		}
		a, err := h.reads.do(r.Context(), selection(r.URL), q, encoded)
		var p *panicError
		switch {
		case errors.As(err, &p):
			h.fail(w, r, p)
		case err != nil:
			httpio.WriteError(w, err)
		default:
			a.send(w)
		}
	}
	return typedHandler{serve, f, noBody}
}

// memoryPerEncoder limits how many responses are encoded at once: one for this much of the machine's memory. The size
// of a response isn't known until it is encoded, so it can't be charged to the request before.
const memoryPerEncoder = 512 << 20

func (h *handler) encode(ctx context.Context, v any) ([]byte, error) {
	who := api.PermissionsFrom(ctx).Who
	encoders := max(1, h.memory/memoryPerEncoder)
	if err := h.encoders.Wait(ctx, who, share.Fixed(encoders, encoders)); err != nil {
		return nil, err
	}
	defer h.encoders.Release(who, 1)
	return httpio.EncodeJSON(v)
}

// selection returns the parts of a URL that determine the result of a read: the path and all query parameters except
// index and wait, which only control blocking.
func selection(u *url.URL) string {
	v := u.Query()
	v.Del("index")
	v.Del("wait")
	return u.EscapedPath() + "?" + v.Encode()
}

// readAll returns a handler for a read endpoint that has no path parameter.
func readAll[T any](h *handler, f func(ctx context.Context, q api.Query) (T, api.ReadMeta, error)) typedHandler {
	return read(h, "", func(ctx context.Context, _ string, q api.Query) (T, api.ReadMeta, error) { return f(ctx, q) })
}

// list returns a handler for a read endpoint that responds with a list. An empty list is encoded as [] rather than
// null.
func list[T any](h *handler, key string, f readFunc[[]T]) typedHandler {
	return read(h, key, func(ctx context.Context, id string, q api.Query) ([]T, api.ReadMeta, error) {
		v, meta, err := f(ctx, id, q)
		if v == nil {
			v = []T{}
		}
		return v, meta, err
	})
}

// listAll returns a handler for a list endpoint that has no path parameter.
func listAll[T any](h *handler, f func(ctx context.Context, q api.Query) ([]T, api.ReadMeta, error)) typedHandler {
	return list(h, "", func(ctx context.Context, _ string, q api.Query) ([]T, api.ReadMeta, error) { return f(ctx, q) })
}

// readFiltered is like read, but for an endpoint that has its own query parameters.
func readFiltered[F, T any](h *handler, key string, parse func(url.Values) (F, error),
	f func(context.Context, string, F, api.Query) (T, api.ReadMeta, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		filter, err := parse(r.URL.Query())
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		read(h, key, func(ctx context.Context, id string, q api.Query) (T, api.ReadMeta, error) {
			return f(ctx, id, filter, q)
		}).ServeHTTP(w, r)
	}
}

// unindexedRead returns a handler for reads that don't support blocking queries. The index header is set to the agent's
// last applied index.
func (h *handler) unindexedRead(f func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := f(r)
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		if health, err := h.health(r.Context()); err == nil {
			w.Header().Set(rest.HeaderIndex, strconv.FormatUint(health.Index, 10))
		}
		httpio.WriteJSON(w, http.StatusOK, v)
	}
}

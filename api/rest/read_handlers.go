package rest

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/go-chi/chi/v5"

	"cube/api"
)

// readFunc reads from the cluster. id is the path parameter.
type readFunc[T any] func(ctx context.Context, id string, q api.Query) (T, api.ReadMeta, error)

// read returns a handler for a read endpoint. The key argument is the name of the path parameter, or "" if there is
// none.
func read[T any](h *handler, key string, f readFunc[T]) typedHandler {
	serve := func(w http.ResponseWriter, r *http.Request) {
		q, err := parseQuery(r.URL.Query())
		if err != nil {
			WriteError(w, err)
			return
		}
		id := param(r, key)
		encoded := func(ctx context.Context, q api.Query) (response, error) {
			v, meta, err := f(ctx, id, q)
			if err != nil {
				return response{}, err
			}
			body, err := encodeJSON(v)
			return response{body, meta}, err
		}
		a, err := h.reads.do(r.Context(), selection(r.URL), q, encoded)
		var p *panicError
		switch {
		case errors.As(err, &p):
			h.fail(w, r, p)
		case err != nil:
			WriteError(w, err)
		default:
			a.send(w)
		}
	}
	return typedHandler{serve, f, noBody}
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

// param returns the unescaped value of the named path parameter, or "" if key is empty. A name such as default:web is
// returned in its canonical form.
func param(r *http.Request, key string) string {
	v := chi.URLParam(r, key)
	if u, err := url.PathUnescape(v); err == nil {
		v = u
	}
	return api.CanonicalName(v)
}

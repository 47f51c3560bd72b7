package rest

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/go-chi/chi/v5"

	"cube/api"
)

// readFunc reads from the cluster. id is the path parameter.
type readFunc[T any] func(ctx context.Context, id string, q api.Query) (T, api.ReadMeta, error)

// read returns a handler for a read endpoint. The key argument is the name of the path parameter, or "" if there is
// none.
func read[T any](h *handler, key string, f readFunc[T]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		q, err := parseQuery(r.URL.Query())
		if err != nil {
			writeError(w, err)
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
			writeError(w, err)
		default:
			a.send(w)
		}
	}
}

// selection returns the parts of a URL that determine what a read returns: the path and all query parameters except
// index and wait, which only control blocking.
func selection(u *url.URL) string {
	v := u.Query()
	v.Del("index")
	v.Del("wait")
	return u.EscapedPath() + "?" + v.Encode()
}

// readAll returns a handler for a read endpoint that has no path parameter.
func readAll[T any](h *handler, f func(ctx context.Context, q api.Query) (T, api.ReadMeta, error)) http.HandlerFunc {
	return read(h, "", func(ctx context.Context, _ string, q api.Query) (T, api.ReadMeta, error) { return f(ctx, q) })
}

// list returns a handler for a read endpoint that responds with a list. An empty list is encoded as [] rather than
// null.
func list[T any](h *handler, key string, f readFunc[[]T]) http.HandlerFunc {
	return read(h, key, func(ctx context.Context, id string, q api.Query) ([]T, api.ReadMeta, error) {
		v, meta, err := f(ctx, id, q)
		if v == nil {
			v = []T{}
		}
		return v, meta, err
	})
}

// listAll returns a handler for a list endpoint that has no path parameter.
func listAll[T any](h *handler, f func(ctx context.Context, q api.Query) ([]T, api.ReadMeta, error)) http.HandlerFunc {
	return list(h, "", func(ctx context.Context, _ string, q api.Query) ([]T, api.ReadMeta, error) { return f(ctx, q) })
}

func parseQuery(v url.Values) (api.Query, error) {
	q := api.Query{Prefix: v.Get("prefix"), Stale: isSet(v, "stale")}
	if s := v.Get("index"); s != "" {
		n, err := strconv.ParseUint(s, 10, 64)
		if err != nil {
			return q, api.Errorf(api.CodeInvalid, "index must be a number, got %.40q", s)
		}
		q.Index = n
	}
	if s := v.Get("wait"); s != "" {
		d, err := time.ParseDuration(s)
		if err != nil || d < 0 {
			return q, api.Errorf(api.CodeInvalid, "wait must be a duration such as 30s, got %.40q", s)
		}
		q.Wait = min(d, api.MaxWait)
	}
	var err error
	if q.Offset, err = parseCount(v, "offset"); err != nil {
		return q, err
	}
	if q.Limit, err = parseCount(v, "limit"); q.Limit > api.MaxPageSize {
		return q, api.Errorf(api.CodeInvalid, "limit must be at most %d, got %d", api.MaxPageSize, q.Limit)
	}
	return q, err
}

// parseCount parses a query parameter that is a whole number. It returns 0 if the parameter is not set.
func parseCount(v url.Values, name string) (int, error) {
	n, err := strconv.ParseUint(cmp.Or(v.Get(name), "0"), 10, 31)
	if err != nil {
		return 0, api.Errorf(api.CodeInvalid, "%s must be a non-negative integer, got %.40q", name, v.Get(name))
	}
	return int(n), nil
}

// isSet reports whether a boolean query parameter is enabled. For example, it returns true for ?stale and ?stale=true,
// and false for ?stale=false.
func isSet(v url.Values, flag string) bool { return v.Has(flag) && v.Get(flag) != "false" }

// param returns the unescaped value of the named path parameter, or "" if key is empty. A name such as default:web is
// returned in its canonical form.
func param(r *http.Request, key string) string {
	v := chi.URLParam(r, key)
	if u, err := url.PathUnescape(v); err == nil {
		v = u
	}
	return api.CanonicalName(v)
}

package rest

import (
	"context"
	"net/http"

	"cube/api"
)

const maxRequestID = 64

// write returns a handler for a write endpoint.
func write[T any](f func(ctx context.Context, r *http.Request, m api.WriteMeta) (T, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		caller, _ := api.CallerFrom(r.Context())
		m := api.WriteMeta{RequestID: r.Header.Get(HeaderRequestID), Who: caller.Name}
		if len(m.RequestID) > maxRequestID {
			WriteError(w, api.Errorf(api.CodeInvalid, "%s must not exceed %d bytes", HeaderRequestID, maxRequestID))
			return
		}
		m.DiscardData = r.Header.Get(HeaderDiscardData) == "true"
		m.Audit = api.AuditFrom(r.Context())
		v, err := f(r.Context(), r, m)
		if err != nil {
			WriteError(w, err)
			return
		}
		writeJSON(w, http.StatusOK, v)
	}
}

// writeFunc performs a write, given the path parameter and the decoded request body.
type writeFunc[In, Out any] func(ctx context.Context, id string, in In, m api.WriteMeta) (Out, error)

// writeBody returns a handler for a write endpoint that takes a request body. key is the name of the path parameter, or
// "" if there is none.
func writeBody[In, Out any](key string, f writeFunc[In, Out]) typedHandler {
	serve := func(w http.ResponseWriter, r *http.Request) {
		write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (out Out, err error) {
			var in In
			if err := readJSON(w, r, &in); err != nil {
				return out, err
			}
			return f(ctx, param(r, key), in, m)
		})(w, r)
	}
	return typedHandler{serve, f, requiredBody}
}

// withoutID adapts f for routes that have no path parameter.
func withoutID[In, Out any](f func(context.Context, In, api.WriteMeta) (Out, error)) writeFunc[In, Out] {
	return func(ctx context.Context, _ string, in In, m api.WriteMeta) (Out, error) { return f(ctx, in, m) }
}

// writeOptions is like writeBody, but the body is optional. If the body is omitted, f is called with a zero value.
func writeOptions[In, Out any](key string, f writeFunc[In, Out]) typedHandler {
	withBody := writeBody(key, f)
	serve := func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength != 0 {
			withBody.ServeHTTP(w, r)
			return
		}
		write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (Out, error) {
			var none In
			return f(ctx, param(r, key), none, m)
		})(w, r)
	}
	return typedHandler{serve, f, optionalBody}
}

package httpapi

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

const maxRequestID = 64

// requestFunc performs a write, and reads what it needs from the request itself.
type requestFunc[T any] func(ctx context.Context, r *http.Request, m api.WriteMeta) (T, error)

// write returns a handler for a write endpoint.
func write[T any](f requestFunc[T]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		m, err := writeMeta(r)
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		v, err := f(r.Context(), r, m)
		if err != nil {
			httpio.WriteError(w, orShutdown(r, err))
			return
		}
		httpio.WriteJSON(w, http.StatusOK, v)
	}
}

// orShutdown returns the error of a write, unless the server's shutdown has cut it short. The caller may then retry.
func orShutdown(r *http.Request, err error) error {
	if err == nil || api.NothingWritten(err) {
		return err
	}
	if errors.Is(context.Cause(r.Context()), context.Canceled) {
		return api.Errorf(api.CodeUnknown, "the server stopped before it had finished")
	}
	return err
}

func writeMeta(r *http.Request) (api.WriteMeta, error) {
	caller, _ := api.CallerFrom(r.Context())
	m := api.WriteMeta{RequestID: r.Header.Get(rest.HeaderRequestID), Who: caller.Name,
		Audit: api.AuditFrom(r.Context())}
	m.Consent = api.Consent{Loss: headerList(r, rest.HeaderAcceptLoss), Off: headerList(r, rest.HeaderMachineIsOff)}
	if !caller.Owner {
		m.Permissions = api.PermissionsFrom(r.Context())
	}
	if len(m.RequestID) > maxRequestID {
		return m, api.Errorf(api.CodeInvalid, "%s must not exceed %d bytes", rest.HeaderRequestID, maxRequestID)
	}
	return m, nil
}

func headerList(r *http.Request, name string) (list []string) {
	for _, value := range r.Header.Values(name) {
		list = append(list, strings.FieldsFunc(value, func(c rune) bool { return c == ',' || c == ' ' })...)
	}
	return list
}

// writeFunc performs a write, given the path parameter and the decoded request body.
type writeFunc[In, Out any] func(ctx context.Context, id string, in In, m api.WriteMeta) (Out, error)

// writeBody returns a handler for a write endpoint that takes a request body. key is the name of the path parameter, or
// "" if there is none.
func writeBody[In, Out any](key string, f writeFunc[In, Out]) typedHandler {
	serve := func(w http.ResponseWriter, r *http.Request) {
		write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (out Out, err error) {
			var in In
			if err := httpio.ReadJSON(w, r, &in); err != nil {
				return out, err
			}
			return f(ctx, httpio.Param(r, key), in, m)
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
			return f(ctx, httpio.Param(r, key), none, m)
		})(w, r)
	}
	return typedHandler{serve, f, optionalBody}
}

// withoutMeta adapts f for routes that use POST, but don't write anything.
func withoutMeta[In, Out any](f func(context.Context, In) (Out, error)) writeFunc[In, Out] {
	return func(ctx context.Context, _ string, in In, _ api.WriteMeta) (Out, error) { return f(ctx, in) }
}

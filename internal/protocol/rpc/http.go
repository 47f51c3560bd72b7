package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"cube/api"
	"cube/internal/lib/httpio"
)

// maxInternalBody is the maximum size of a request or response between agents, in bytes.
const maxInternalBody = 1 << 20

// internalHandler wraps f in a handler for agent-to-agent JSON requests.
func internalHandler[In, Out any](f func(ctx context.Context, in *In) (*Out, error)) http.HandlerFunc {
	return limitedHandler(maxInternalBody, f)
}

// limitedHandler is like internalHandler, for requests of up to limit bytes.
func limitedHandler[In, Out any](limit int64, f func(ctx context.Context, in *In) (*Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		in := new(In)
		if err := readRequest(w, r, limit, in); err != nil {
			httpio.WriteError(w, err)
			return
		}
		out, err := f(r.Context(), in)
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		body, err := json.Marshal(out)
		if err != nil {
			httpio.WriteError(w, fmt.Errorf("failed to encode the response to %s: %w", r.URL.Path, err))
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Write(body) // Ignore the error, which can only mean that the client has disconnected.
	}
}

// readRequest decodes a body of up to limit bytes.
func readRequest(w http.ResponseWriter, r *http.Request, limit int64, in any) error {
	b, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return api.Errorf(api.CodeTooLarge, "%s: the request body must not exceed %d bytes", r.URL.Path, limit)
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, in); err != nil {
		return api.Errorf(api.CodeInvalid, "%s: failed to decode the request body: %w", r.URL.Path, err)
	}
	return nil
}

func jsonRequest(ctx context.Context, path string, in any) (*http.Request, error) {
	b, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}
	return http.NewRequestWithContext(ctx, http.MethodPost, "http://cube"+path, bytes.NewReader(b))
}

// internalClient sends JSON requests to another agent over a session. See internalHandler for the server side.
type internalClient struct{ http *http.Client }

func newInternalClient(rt http.RoundTripper) internalClient {
	return internalClient{&http.Client{CheckRedirect: httpio.NoRedirects, Transport: rt}}
}

func call[In, Out any](ctx context.Context, m internalClient, path string, in *In) (*Out, error) {
	return callWithLimit[In, Out](ctx, m, path, in, maxInternalBody)
}

// callWithLimit is like call, but reads at most limit bytes of the response.
func callWithLimit[In, Out any](ctx context.Context, m internalClient, path string, in *In, limit int64) (*Out, error) {
	req, err := jsonRequest(ctx, path, in)
	if err != nil {
		return nil, fmt.Errorf("failed to create the request to %s: %w", path, err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := m.http.Do(req)
	if err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, api.Errorf(api.CodeUnavailable, "failed to call %s: %w", path, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return nil, httpio.ResponseError(resp, "the other agent")
	}
	b, err := io.ReadAll(io.LimitReader(resp.Body, limit))
	if err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "failed to read the response to %s: %w", path, err)
	}
	out := new(Out)
	if err := json.Unmarshal(b, out); err != nil {
		return nil, fmt.Errorf("failed to decode the response to %s: %w", path, err)
	}
	return out, nil
}

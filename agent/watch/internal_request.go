package watch

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"cube/api"
)

const (
	contentTypeJSON   = "application/json"
	contentTypeNDJSON = "application/x-ndjson"
)

// get sends a GET request to the server's handler and streams the response body to the receive callback. It returns
// an error if the request fails, the response has an unexpected content type, or the callback fails.
func (h *Hub) get(ctx context.Context, caller api.Caller, target *url.URL, contentType string,
	receive func([]byte) error) (_ http.Header, err error) {
	// Inherit only cancellation from ctx. Handlers must not see the socket or the permissions it was opened with.
	requestCtx, cancel := context.WithCancel(api.WithCaller(context.Background(), caller))
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	r, err := http.NewRequestWithContext(requestCtx, http.MethodGet, target.RequestURI(), http.NoBody)
	if err != nil {
		return nil, api.Errorf(api.CodeInvalid, "invalid path: %w", err)
	}
	w := &responseWriter{header: http.Header{}, contentType: contentType, receive: receive, abort: cancel}
	defer func() {
		// Handlers panic to abort a response. Normally, net/http recovers from that.
		v := recover()
		switch {
		case w.err != nil:
			err = w.err
		case v == http.ErrAbortHandler || ctx.Err() != nil:
			err = api.Errorf(api.CodeUnavailable, "the response was interrupted")
		case v != nil:
			err = api.Errorf(api.CodeInternal, "GET %s failed: %v", target.Path, v)
		}
	}()
	h.routes.ServeHTTP(w, r)
	return w.header, w.failure()
}

// responseWriter receives the response to an internal request.
type responseWriter struct {
	header      http.Header
	contentType string // the expected type
	receive     func([]byte) error
	abort       context.CancelFunc

	status    int
	errorBody []byte
	err       error // why the response was aborted
}

func (w *responseWriter) Header() http.Header { return w.header }

// Flush implements http.Flusher, which streaming handlers require. Nothing is buffered here.
func (w *responseWriter) Flush() {}

func (w *responseWriter) WriteHeader(status int) {
	if w.status != 0 {
		return
	}
	w.status = status
	if got := w.header.Get("Content-Type"); status == http.StatusOK && !strings.HasPrefix(got, w.contentType) {
		w.err = api.Errorf(api.CodeInvalid, "this route responds with %s, but the subscription requires %s", got,
			w.contentType)
		w.abort()
	}
}

func (w *responseWriter) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if w.status != http.StatusOK {
		w.errorBody = append(w.errorBody, p...)
		return len(p), nil
	}
	if w.err == nil {
		w.err = w.receive(p)
	}
	if w.err != nil {
		w.abort()
		return 0, w.err
	}
	return len(p), nil
}

// failure returns the error that the handler responded with, if any.
func (w *responseWriter) failure() error {
	if w.status == http.StatusOK {
		return nil
	}
	e := new(api.Error)
	if err := json.Unmarshal(w.errorBody, e); err == nil && e.Code != "" {
		return e
	}
	return api.Errorf(api.CodeUnavailable, "the server did not complete the request")
}

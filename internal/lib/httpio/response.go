package httpio

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"cube/api"
)

// HeaderCode holds the error's api.Code. Agents use it when forwarding requests.
const HeaderCode = "X-Cube-Code"

// EncodeJSON returns the body of a JSON response, which ends with a newline.
func EncodeJSON(v any) ([]byte, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("failed to encode the response: %w", err)
	}
	return append(b, '\n'), nil
}

// WriteJSON responds with v, or with an error if v cannot be encoded.
func WriteJSON(w http.ResponseWriter, status int, v any) {
	b, err := EncodeJSON(v)
	if err != nil {
		WriteError(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(b)))
	w.WriteHeader(status)
	w.Write(b) // an error only means that the client has disconnected
}

// WriteError responds with err as an api.Error. The status depends on the error's code.
func WriteError(w http.ResponseWriter, err error) {
	code := api.CodeOf(err)
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		code = api.CodeUnavailable
	}
	if recorder, ok := w.(*RefusalRecorder); ok && code == api.CodeForbidden {
		recorder.Record(api.SummaryOf(err))
	}
	WriteStatus(w, code.HTTPStatus(), &api.Error{Code: code, Message: err.Error(), Details: api.DetailsOf(err),
		Losses: api.LossesOf(err)})
}

// WriteStatus is like WriteError, but the caller chooses the status.
func WriteStatus(w http.ResponseWriter, status int, e *api.Error) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set(HeaderCode, string(e.Code))
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(e) // an error only means that the client has disconnected
}

// RefusalRecorder lets WriteError report denied requests to the audit log, including those denied by the endpoint
// itself.
type RefusalRecorder struct {
	http.ResponseWriter
	Record func(summary string) // called for each CodeForbidden error; see api.SummaryOf
}

// Unwrap lets http.ResponseController access the connection.
func (w *RefusalRecorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// ResponseError decodes an *api.Error from resp. If resp does not contain one, it returns an error that quotes the
// response.
func ResponseError(resp *http.Response, from string) error {
	b, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	if err != nil {
		return api.Errorf(api.CodeUnavailable, "failed to read the response from %s: %w", from, err)
	}
	var e api.Error
	if json.Unmarshal(b, &e) == nil && e.Code != "" {
		return &e
	}
	return api.Errorf(api.CodeInternal, "%s responded with %s: %.200s", from, resp.Status, strings.TrimSpace(string(b)))
}

// NoRedirects prevents a node from redirecting a server's requests. The API itself never redirects.
func NoRedirects(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

package rest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"cube/api"
)

// HeaderCode holds the error's api.Code. Agents use it when forwarding requests.
const HeaderCode = "X-Cube-Code"

func encodeJSON(v any) ([]byte, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("failed to encode the response: %w", err)
	}
	return append(b, '\n'), nil
}

func writeJSON(w http.ResponseWriter, status int, v any) {
	b, err := encodeJSON(v)
	if err != nil {
		WriteError(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	w.Write(b) // an error only means that the client has disconnected
}

// WriteError responds with err as an api.Error. The status depends on the error's code.
func WriteError(w http.ResponseWriter, err error) {
	code := api.CodeOf(err)
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		code = api.CodeUnavailable
	}
	if recorder, ok := w.(*refusalRecorder); ok && code == api.CodeForbidden {
		recorder.record(err.Error())
	}
	writeStatus(w, code.HTTPStatus(), &api.Error{Code: code, Message: err.Error(), Details: api.DetailsOf(err)})
}

func writeStatus(w http.ResponseWriter, status int, e *api.Error) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set(HeaderCode, string(e.Code))
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(e) // an error only means that the client has disconnected
}

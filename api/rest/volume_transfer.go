package rest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/go-chi/chi/v5"

	"cube/api"
)

// pathVolumeData is a path prefix. It is followed by the volume name.
const pathVolumeData = "/v1/worker/volume-data/"

// volumeDataRoutes registers the routes that the leader uses to copy volumes between nodes.
func volumeDataRoutes(r chi.Router, worker api.Worker) {
	r.Get(pathVolumeData+"{name}", func(w http.ResponseWriter, r *http.Request) {
		serveDirectory(w, r, func(ctx context.Context, _ bool) (io.ReadCloser, error) {
			return worker.SendVolume(ctx, chi.URLParam(r, "name"))
		})
	})
	r.Put(pathVolumeData+"{name}", func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		c := api.VolumeChange{Name: chi.URLParam(r, "name"), Access: q.Get("access"), By: q.Get("by"),
			Request: q.Get("move"), Namespaces: q["namespace"]}
		if err := worker.ReceiveVolume(r.Context(), c, r.Body); err != nil {
			WriteError(w, err)
		}
	})
}

func (w worker) SendVolume(ctx context.Context, name string) (io.ReadCloser, error) {
	return fetch(ctx, w.http, pathVolumeData+name, "the node", false)
}

func (w worker) ReceiveVolume(ctx context.Context, c api.VolumeChange, data io.Reader) error {
	q := url.Values{"access": {c.Access}, "by": {c.By}, "move": {c.Request}, "namespace": c.Namespaces}
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://cube"+pathVolumeData+c.Name+"?"+q.Encode(),
		io.NopCloser(data))
	if err != nil {
		return fmt.Errorf("failed to create the request for volume %s: %w", c.Name, err)
	}
	resp, err := w.http.Do(req)
	if err != nil {
		return api.Errorf(api.CodeUnavailable, "the transfer was interrupted: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return responseError(resp, "the node")
	}
	return nil
}

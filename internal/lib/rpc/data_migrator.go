package rpc

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/go-chi/chi/v5"

	"cube/api"
	"cube/internal/lib/httpio"
)

// FetchRequest is used to fetch the sticky directory from an earlier allocation in the same slot.
type FetchRequest struct {
	Allocation api.ID // the allocation that takes over the directory
	Previous   api.ID // the allocation that owns the directory
	// Copied tells the old node that the directory has been copied and can be deleted. No data is sent in response.
	Copied bool
}

// DataMigrator moves sticky directories between nodes.
type DataMigrator interface {
	// Fetch streams a directory through the servers to the node running the new allocation, using the format defined by
	// package client/migrate. No other node may request the directory. The caller must close the stream, which is nil
	// if r.Copied is set.
	//
	// Fetch returns CodeNotFound if the directory does not exist, CodeConflict if its node is down, and CodeBusy if the
	// directory is still in use or the node is already sending too many directories.
	Fetch(ctx context.Context, node string, r FetchRequest) (io.ReadCloser, error)
}

// NewMigrationHandler returns a handler that lets nodes fetch directories from each other through the server. The
// sender function identifies the calling agent from the request context. Nodes can make requests only on their own
// behalf, but servers can act on behalf of any node.
func NewMigrationHandler(e DataMigrator, sender func(context.Context) (api.Role, string)) http.Handler {
	r := chi.NewRouter()
	fetch := withAllocID(func(w http.ResponseWriter, r *http.Request, id api.ID) {
		node := chi.URLParam(r, "node")
		if role, who := sender(r.Context()); role != api.RoleServer && who != node {
			httpio.WriteError(w, wrongNodeError(role, who, node))
			return
		}
		previous, err := strconv.ParseUint(chi.URLParam(r, "previous"), 10, 64)
		if err != nil {
			httpio.WriteError(w, api.Errorf(api.CodeInvalid, "invalid allocation ID %.40q",
				chi.URLParam(r, "previous")))
			return
		}
		serveDirectory(w, r, func(ctx context.Context, copied bool) (io.ReadCloser, error) {
			return e.Fetch(ctx, node, FetchRequest{Allocation: id, Previous: api.ID(previous), Copied: copied})
		})
	})
	r.Get(pathFetch+"{node}/{id}/{previous}", fetch)
	r.Delete(pathFetch+"{node}/{id}/{previous}", fetch)
	return r
}

// serveDirectory streams an ephemeral disk as a tar archive. A DELETE request confirms that the copy is complete
// and the original can be removed.
func serveDirectory(w http.ResponseWriter, r *http.Request,
	open func(ctx context.Context, copied bool) (io.ReadCloser, error)) {
	copied := r.Method == http.MethodDelete
	in, err := open(r.Context(), copied)
	if err != nil {
		httpio.WriteError(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/x-tar")
	w.WriteHeader(http.StatusOK)
	if copied {
		return
	}
	defer in.Close()
	if _, err := io.CopyBuffer(struct{ io.Writer }{w}, in, make([]byte, 128<<10)); err != nil {
		panic(http.ErrAbortHandler) // Abort the response so that the client knows the archive is incomplete.
	}
}

// fetch is the client side of serveDirectory.
func fetch(ctx context.Context, client *http.Client, path, from string, copied bool) (io.ReadCloser, error) {
	method := http.MethodGet
	if copied {
		method = http.MethodDelete
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://cube"+path, nil)
	if err != nil {
		return nil, fmt.Errorf("failed to create data directory request: %w", err)
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "no response from %s: %w", from, err)
	}
	if resp.StatusCode/100 == 2 && !copied {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 == 2 {
		return nil, nil
	}
	return nil, httpio.ResponseError(resp, from)
}

// dataMigrator implements DataMigrator over a session.
type dataMigrator struct{ internalClient }

// NewDataMigrator returns a client for the server at the other end of a session.
func NewDataMigrator(rt http.RoundTripper) DataMigrator {
	return dataMigrator{newInternalClient(rt)}
}

func (c dataMigrator) Fetch(ctx context.Context, node string, r FetchRequest) (io.ReadCloser, error) {
	return fetch(ctx, c.http, fmt.Sprintf("%s%s/%d/%d", pathFetch, node, r.Allocation, r.Previous), "the server",
		r.Copied)
}

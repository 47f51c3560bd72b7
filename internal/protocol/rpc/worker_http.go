package rpc

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/go-chi/chi/v5"

	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/lib/seed"
	"cube/internal/model"
)

const (
	pathPing     = "/v1/worker/ping"
	pathStats    = "/v1/worker/stats"
	pathUsage    = "/v1/worker/usage"
	pathTag      = "/v1/worker/tag"
	pathConflict = "/v1/worker/conflicts"
	pathRequests = "/v1/worker/requests"
	pathEdgeMode = "/v1/worker/edge-mode"
	pathVolume   = "/v1/worker/volume"
	pathLogs     = "/v1/worker/logs/" // followed by the numeric ID of the allocation
	pathExec     = "/v1/worker/exec/" // followed by the numeric ID of the allocation
)

type requestTotals = map[string]RequestTotal

// NewWorkerHandler returns a handler for the requests that servers send to a node.
func NewWorkerHandler(worker Worker) http.Handler {
	r := chi.NewRouter()
	r.Post(pathPing, internalHandler(func(ctx context.Context, _ *struct{}) (*struct{}, error) {
		return &struct{}{}, worker.Ping(ctx)
	}))
	r.Post(pathStats, internalHandler(func(ctx context.Context, _ *struct{}) (*api.NodeLoad, error) {
		return worker.Stats(ctx)
	}))
	r.Post(pathFacts, internalHandler(func(ctx context.Context, q *model.FactsRequest) (*model.MachineFacts, error) {
		return worker.Facts(ctx, q)
	}))
	r.Post(pathUsage, internalHandler(func(ctx context.Context, ids *[]api.ID) (*[]model.AllocationUsage, error) {
		measured, err := worker.Usage(ctx, *ids)
		return &measured, err
	}))
	r.Post(pathAccessLog, internalHandler(func(ctx context.Context, q *AccessLogQuery) (*AccessLog, error) {
		return worker.AccessLog(ctx, q)
	}))
	r.Post(pathRequestSamples, internalHandler(func(ctx context.Context, name *string) (*[]model.RequestSample, error) {
		samples, err := worker.RequestSamples(ctx, *name)
		return &samples, err
	}))
	r.Post(pathPaths, internalHandler(func(ctx context.Context, job *string) (*Paths, error) {
		return worker.Paths(ctx, *job)
	}))
	r.Get(pathLogSearch, serveLogSearch(worker))
	r.Post(pathHistory, internalHandler(func(ctx context.Context, q *HistoryQuery) (*History, error) {
		return worker.History(ctx, *q)
	}))
	r.Post(pathTag, internalHandler(func(ctx context.Context, q *model.TagQuery) (*model.TagAnswer, error) {
		return worker.LookUpTag(ctx, *q)
	}))
	r.Post(pathConflict, internalHandler(func(ctx context.Context, q *model.ConflictQuery) (*[]model.Conflict, error) {
		found, err := worker.FindConflicts(ctx, *q)
		return &found, err
	}))
	r.Post(pathRequests, internalHandler(func(ctx context.Context, services *[]string) (*requestTotals, error) {
		totals, err := worker.RequestTotals(ctx, *services)
		return &totals, err
	}))
	r.Post(pathEdgeMode, internalHandler(func(ctx context.Context, mode *api.EdgeMode) (*struct{}, error) {
		return &struct{}{}, worker.SetEdgeMode(ctx, *mode)
	}))
	r.Post(pathVolume, limitedHandler(maxInternalBody,
		func(ctx context.Context, c *model.VolumeChange) (*model.VolumeDone, error) {
			return worker.Volume(ctx, *c)
		}))
	r.Get(pathLogs+"{id}", withAllocID(func(w http.ResponseWriter, r *http.Request, id api.ID) {
		httpio.ServeLogs(w, r, func(ctx context.Context, req api.LogRequest) (io.ReadCloser, error) {
			return worker.Logs(ctx, id, req)
		})
	}))
	r.Post(pathExec+"{id}", withAllocID(func(w http.ResponseWriter, r *http.Request, id api.ID) {
		httpio.ServeExec(w, r, func(ctx context.Context, req api.ExecRequest) (io.ReadWriteCloser, error) {
			return worker.Exec(ctx, id, req)
		})
	}))
	volumeDataRoutes(r, worker)
	volumeBackupRoutes(r, worker)
	return r
}

// withAllocID parses the allocation ID from the path and passes it to h.
func withAllocID(h func(http.ResponseWriter, *http.Request, api.ID)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		id, err := strconv.ParseUint(chi.URLParam(r, "id"), 10, 64)
		if err != nil {
			httpio.WriteError(w, api.Errorf(api.CodeInvalid, "invalid allocation ID %.40q", chi.URLParam(r, "id")))
			return
		}
		h(w, r, api.ID(id))
	}
}

// worker implements Worker over a session.
type worker struct{ internalClient }

// NewWorker returns a client for the node at the other end of a session. It sanitizes all answers except streams.
func NewWorker(rt http.RoundTripper) Worker {
	return worker{newInternalClient(nodeErrors{rt})}
}

func (w worker) Ping(ctx context.Context) error {
	_, err := askNode[struct{}](ctx, w, pathPing, &struct{}{}, maxInternalBody)
	return err
}

func (w worker) Stats(ctx context.Context) (*api.NodeLoad, error) {
	return askNode[api.NodeLoad](ctx, w, pathStats, &struct{}{}, maxInternalBody)
}

func (w worker) Usage(ctx context.Context, allocations []api.ID) ([]model.AllocationUsage, error) {
	measured, err := askNode[[]model.AllocationUsage](ctx, w, pathUsage, &allocations, maxInternalBody)
	if err != nil {
		return nil, err
	}
	return *measured, nil
}

func (w worker) LookUpTag(ctx context.Context, q model.TagQuery) (*model.TagAnswer, error) {
	return askNode[model.TagAnswer](ctx, w, pathTag, &q, maxFactsBody)
}

func (w worker) FindConflicts(ctx context.Context, q model.ConflictQuery) ([]model.Conflict, error) {
	found, err := askNode[[]model.Conflict](ctx, w, pathConflict, &q, maxInternalBody)
	if err != nil {
		return nil, err
	}
	return *found, nil
}

func (w worker) RequestTotals(ctx context.Context, services []string) (requestTotals, error) {
	totals, err := askNode[requestTotals](ctx, w, pathRequests, &services, maxInternalBody)
	if err != nil {
		return nil, err
	}
	return *totals, nil
}

func (w worker) SetEdgeMode(ctx context.Context, mode api.EdgeMode) error {
	_, err := askNode[struct{}](ctx, w, pathEdgeMode, &mode, maxInternalBody)
	return err
}

func (w worker) Logs(ctx context.Context, allocation api.ID, r api.LogRequest) (io.ReadCloser, error) {
	return w.openStream(ctx, pathLogs+strconv.FormatUint(uint64(allocation), 10)+httpio.LogQuery(r))
}

func (w worker) openStream(ctx context.Context, path string) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://cube"+path, nil)
	if err != nil {
		return nil, fmt.Errorf("failed to create the request: %w", err)
	}
	resp, err := w.http.Do(req)
	if err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "no response from the node: %w", err)
	}
	if resp.StatusCode/100 != 2 {
		defer resp.Body.Close()
		return nil, httpio.ResponseError(resp, "the node")
	}
	return resp.Body, nil
}

func (w worker) Exec(ctx context.Context, allocation api.ID, r api.ExecRequest) (io.ReadWriteCloser, error) {
	resp, err := httpio.RequestExec(ctx, w.http, "http://cube"+pathExec+strconv.FormatUint(uint64(allocation), 10), r)
	if err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "no response from the node: %w", err)
	}
	return httpio.Upgraded(resp, "the node")
}

func (w worker) Volume(ctx context.Context, c model.VolumeChange) (*model.VolumeDone, error) {
	limit := int64(maxInternalBody)
	if c.Seed.WantFiles {
		limit = seed.MaxListingBytes
	}
	return askNode[model.VolumeDone](ctx, w, pathVolume, &c, limit)
}

const pathFacts = "/v1/worker/facts"

// maxFactsBody is the maximum size of a node's facts, in bytes. The limit is low because the leader decodes responses
// from many nodes at once.
const maxFactsBody = 64 << 10

func (w worker) Facts(ctx context.Context, r *model.FactsRequest) (*model.MachineFacts, error) {
	return askNode[model.MachineFacts](ctx, w, pathFacts, r, maxFactsBody)
}

// pathVolumeData is a path prefix. It is followed by the volume name.
const pathVolumeData = "/v1/worker/volume-data/"

// volumeDataRoutes registers the routes that the leader uses to copy volumes between nodes.
func volumeDataRoutes(r chi.Router, worker Worker) {
	r.Get(pathVolumeData+"{name}", func(w http.ResponseWriter, r *http.Request) {
		in, err := worker.SendVolume(r.Context(), chi.URLParam(r, "name"))
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		defer in.Close()
		w.Header().Set("Content-Type", "application/x-tar")
		w.WriteHeader(http.StatusOK)
		if _, err := io.CopyBuffer(struct{ io.Writer }{w}, in, make([]byte, 128<<10)); err != nil {
			panic(http.ErrAbortHandler) // Abort the response so that the client knows the archive is incomplete.
		}
	})
	r.Put(pathVolumeData+"{name}", func(w http.ResponseWriter, r *http.Request) {
		var c model.VolumeChange
		if err := json.Unmarshal([]byte(r.URL.Query().Get("change")), &c); err != nil {
			httpio.WriteError(w, api.Errorf(api.CodeInvalid, "invalid order: %w", err))
			return
		}
		if err := worker.ReceiveVolume(r.Context(), c, r.Body); err != nil {
			httpio.WriteError(w, err)
		}
	})
}

func (w worker) SendVolume(ctx context.Context, name string) (io.ReadCloser, error) {
	return w.openStream(ctx, pathVolumeData+name)
}

func (w worker) ReceiveVolume(ctx context.Context, c model.VolumeChange, data io.Reader) error {
	change, _ := json.Marshal(c) // never fails
	q := url.Values{"change": {string(change)}}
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
		return httpio.ResponseError(resp, "the node")
	}
	return nil
}

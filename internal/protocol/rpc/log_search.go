package rpc

import (
	"context"
	"iter"
	"net/http"
	"net/url"
	"strconv"

	"cube/api"
	"cube/api/brief"
	"cube/internal/lib/httpio"
	"cube/internal/model"
)

const pathLogSearch = "/v1/worker/log-search"

// LogSearch asks a node for lines of one job.
type LogSearch struct {
	api.LogSearch
	Job   string // never a job that another has launched
	Child string // if set, only this one of the jobs that Job has launched
	// Created is the job's CreateIndex. Logs with a lower one belong to a purged job of the same name.
	Created uint64
}

func serveLogSearch(worker Worker) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		httpio.ServeLogSearch(w, r, func(q api.LogSearch) (iter.Seq[api.LogEntry], error) {
			v := r.URL.Query()
			created, err := strconv.ParseUint(v.Get("created"), 10, 64)
			if err != nil {
				return nil, err
			}
			return worker.SearchLogs(r.Context(), LogSearch{q, v.Get("job"), v.Get("child"), created})
		})
	}
}

func (w worker) SearchLogs(ctx context.Context, q LogSearch) (iter.Seq[api.LogEntry], error) {
	v := url.Values{"job": {q.Job}, "child": {q.Child}, "created": {strconv.FormatUint(q.Created, 10)}}
	body, err := w.openStream(ctx, pathLogSearch+httpio.LogSearchQuery(q.LogSearch)+"&"+v.Encode())
	if err != nil {
		return nil, err
	}
	return func(yield func(api.LogEntry) bool) {
		for e := range httpio.ReadLogEntries(body) {
			for _, text := range []*string{&e.Time, &e.Instance, &e.ID, &e.Notice, &e.Message} {
				*text = brief.Text(model.SanitizeText(*text), 512)
			}
			e.Slot = max(e.Slot, 0)
			if !yield(e) {
				return
			}
		}
	}, nil
}

// PurgeQuery lists the jobs of which a node keeps logs.
type PurgeQuery struct {
	Node  string
	Epoch uint32
	Jobs  []string
}

func (q *PurgeQuery) sender() string  { return q.Node }
func (q *PurgeQuery) sanitize() error { return nil }

// PurgeAnswer is the response to a PurgeQuery.
type PurgeAnswer struct {
	// Before has an index for each name. What was created under that name before the index no longer exists.
	Before map[string]uint64
}

var methodPurgedJobs = method[PurgeQuery, PurgeAnswer]{
	"purged-jobs", nodeJSONCoder[PurgeQuery](), jsonCoder[PurgeAnswer]()}

func (d dispatcher) PurgedJobs(ctx context.Context, q *PurgeQuery) (*PurgeAnswer, error) {
	return methodPurgedJobs.call(ctx, d.call, q)
}

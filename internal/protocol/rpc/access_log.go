package rpc

import (
	"context"
	"time"

	"cube/api"
	"cube/internal/model"
)

const (
	pathAccessLog = "/v1/worker/access-log"
	// maxLoggedRequest is the size of an api.LoggedRequest in JSON if all of its characters are escaped.
	maxLoggedRequest = 4 << 10
)

// AccessLogQuery asks an edge for the last Tail requests to a job's host that ended after a time on its own clock.
type AccessLogQuery struct {
	Job, Host string
	After     time.Time
	Tail      int
}

// AccessLog is an edge's answer to an AccessLogQuery, oldest first.
type AccessLog struct{ Requests []api.LoggedRequest }

func (w worker) AccessLog(ctx context.Context, q *AccessLogQuery) (*AccessLog, error) {
	// An array bounds the memory, whereas a slice would grow with every "{}" that a hostile node sends.
	type bounded struct {
		Requests [api.MaxAccessLog]*api.LoggedRequest
	}
	sent, err := askNode[bounded](ctx, w, pathAccessLog, q, int64(q.Tail+1)*maxLoggedRequest)
	if err != nil {
		return nil, err
	}
	log := &AccessLog{}
	for _, r := range sent.Requests[:min(q.Tail, api.MaxAccessLog)] {
		if r != nil {
			model.Sanitize(r)
			log.Requests = append(log.Requests, *r)
		}
	}
	return log, nil
}

package httpapi

import (
	"context"
	"io"
	"sync"
	"time"

	"cube/api"
	"cube/api/logmerge"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
)

const (
	// A single request for a job's logs opens a stream to each instance. If the reader is slow, each stream can buffer
	// about 400 KiB.
	memoryPerLogStream     = 8 << 20 // the server allows one stream for this much of the machine's memory
	maxLogStreams          = 8 * logmerge.MaxInstances
	maxLogStreamsPerAdmin  = 4 * logmerge.MaxInstances
	maxLogStreamsPerCaller = logmerge.MaxInstances + 32 // enough for the largest request and a few small ones

	// Fetching a job lists all of its instances, so larger jobs are fetched less often.
	jobReadPause            = 100 * time.Millisecond
	jobReadPausePerInstance = 100 * time.Microsecond
)

// maxJobLogLine is the number of bytes to keep from each line. The server buffers a line for each instance, so this
// limit is much lower than the 16 MiB allowed for a single instance's log.
const maxJobLogLine = 16 << 10

// limitedLogSource limits the load that a request for a job's logs puts on the server.
type limitedLogSource struct {
	logmerge.Source
	open     *logStreamCounter
	nextRead time.Time
}

func (s *limitedLogSource) Job(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
	if q.Index > 0 && !signal.Pause(ctx, time.Until(s.nextRead)) {
		return nil, api.ReadMeta{}, ctx.Err()
	}
	status, meta, err := s.Source.Job(ctx, name, q)
	if err == nil {
		s.nextRead = time.Now().Add(jobReadPause + time.Duration(len(status.Allocations))*jobReadPausePerInstance)
	}
	return status, meta, err
}

func (s *limitedLogSource) Logs(ctx context.Context, id string, r api.LogRequest) (io.ReadCloser, error) {
	caller, _ := api.CallerFrom(ctx)
	admin := api.PermissionsFrom(ctx).Allows(api.CapOperator, api.AllNamespaces)
	release, err := s.open.acquire(caller.Subject, admin)
	if err != nil {
		return nil, err
	}
	body, err := s.Source.Logs(ctx, id, r)
	if err != nil {
		release()
		return nil, err
	}
	return countedLogStream{body, release}, nil
}

type countedLogStream struct {
	io.ReadCloser
	release func()
}

func (s countedLogStream) Close() error {
	s.release()
	return s.ReadCloser.Close()
}

// logStreamCounter counts the log streams that a server has opened to nodes.
type logStreamCounter struct {
	limit    int64 // for all callers; see share.Soft
	byCaller share.Pool
}

func (c *logStreamCounter) acquire(caller string, admin bool) (release func(), err error) {
	limit := int64(maxLogStreamsPerCaller)
	if admin {
		limit = maxLogStreamsPerAdmin
	}
	rule := func(own, total, n int64) bool {
		return own < limit && share.Soft(c.limit)(own, total, n)
	}
	if !c.byCaller.Take(caller, 1, rule) {
		return nil, api.Errorf(api.CodeBusy, "too many open log streams: close some, or select fewer instances")
	}
	return sync.OnceFunc(func() { c.byCaller.Release(caller, 1) }), nil
}

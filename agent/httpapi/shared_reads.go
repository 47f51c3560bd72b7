package httpapi

import (
	"context"
	"net/http"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync"
	"time"

	"cube/api"
	"cube/api/rest"
)

// response is the encoded result of a read. It may be shared by multiple clients.
type response struct {
	body []byte
	meta api.ReadMeta
}

func (a response) send(w http.ResponseWriter) {
	h := w.Header()
	h.Set(rest.HeaderIndex, strconv.FormatUint(a.meta.Index, 10))
	if a.meta.Stale {
		h.Set(rest.HeaderStale, "true")
	}
	h.Set("Content-Type", "application/json")
	h.Set("Content-Length", strconv.Itoa(len(a.body)))
	w.WriteHeader(http.StatusOK)
	w.Write(a.body) // Ignore the error, which can only mean that the client has disconnected.
}

// encodedRead queries the cluster and encodes the result.
type encodedRead func(context.Context, api.Query) (response, error)

// readKey identifies requests that can share a read. Their wait times may differ.
type readKey struct {
	selection   string // the path and the query parameters
	permissions string // results are filtered, so callers with different permissions must not share them
	index       uint64
}

// sharedReads coalesces identical requests into a single read. If ten thousand clients are waiting for the same change,
// the server only has to watch, read and encode the result once.
//
// A read stops accepting new requests when it calls Awake (see api.Query). This guarantees that a request never
// receives data that was read before the request arrived. Non-blocking requests that arrive after that point are queued
// for the next read. The zero value is ready to use.
type sharedReads struct {
	mu     sync.Mutex
	latest map[readKey]*sharedRead // reads in progress
}

// groupSize is the number of requests to wake at a time. Waking ten thousand at once would starve the rest of the
// process and could cause a leader to miss heartbeats and lose leadership.
const groupSize = 64

// sharedRead is a read whose result is shared by several requests. It runs in its own goroutine.
type sharedRead struct {
	cancel context.CancelFunc
	// after is closed when the previous read finishes. It is nil if there was no previous read.
	after  <-chan struct{}
	done   chan struct{} // closed once result and err are set
	result response
	err    error

	// The fields below are guarded by sharedReads.mu.
	open    bool // true while requests can join
	waiting int  // number of waiting requests; the read is canceled when this drops to 0
	joined  int  // total number of requests that have joined
	// groups has one channel per group of requests. The channels are closed one at a time after the read finishes.
	groups []chan struct{}
}

// join adds a request to the read and returns the channel it should wait on, which is shared by its group. The caller
// must hold sharedReads.mu.
func (r *sharedRead) join() <-chan struct{} {
	if r.joined%groupSize == 0 {
		r.groups = append(r.groups, make(chan struct{}))
	}
	r.joined++
	r.waiting++
	return r.groups[len(r.groups)-1]
}

// do performs a read or joins an identical one. A blocking query returns when the data changes or its wait time
// expires.
func (s *sharedReads) do(ctx context.Context, selection string, q api.Query, read encodedRead) (response, error) {
	p := api.PermissionsFrom(ctx)
	r, done := s.joinOrStart(readKey{selection, p.Key(), q.Index}, p, q, read)
	var timeout <-chan time.Time
	if q.Index > 0 {
		wait := q.Wait
		if wait <= 0 {
			wait = api.DefaultWait
		}
		timer := time.NewTimer(min(wait, api.MaxWait))
		defer timer.Stop()
		timeout = timer.C
	}
	select {
	case <-done:
		return r.result, r.err
	case <-timeout:
		s.leave(r)
		q.Index = 0 // The wait timed out, so fetch the current data with a non-blocking read.
		return s.do(ctx, selection, q, read)
	case <-ctx.Done():
		s.leave(r)
		return response{}, whyCanceled(ctx)
	}
}

// whyCanceled returns the error for a read whose context is done.
func whyCanceled(ctx context.Context) error {
	if cause := context.Cause(ctx); api.CodeOf(cause) == api.CodeRoleEnded {
		return cause
	}
	return api.Errorf(api.CodeUnavailable, "%w", context.Cause(ctx))
}

// joinOrStart joins an existing read for k or starts a new one. The returned channel is closed when the result is ready
// for the caller.
func (s *sharedReads) joinOrStart(k readKey, p *api.Permissions, q api.Query,
	read encodedRead) (*sharedRead, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	previous := s.latest[k]
	if previous != nil && previous.open && previous.waiting > 0 {
		return previous, previous.join()
	}
	// The read may outlive the request that started it, so it has its own context.
	ctx, cancel := context.WithCancel(api.WithPermissions(context.Background(), p))
	r := &sharedRead{open: true, cancel: cancel, done: make(chan struct{})}
	if previous != nil && k.index == 0 {
		r.after = previous.done
	}
	if s.latest == nil {
		s.latest = make(map[readKey]*sharedRead)
	}
	s.latest[k] = r
	q.Wait, q.Awake = api.MaxWait, func() { s.close(r) }
	done := r.join()
	go func() {
		r.run(ctx, q, read)
		for _, group := range s.end(k, r) {
			close(group)
			runtime.Gosched() // yield before waking the next group
		}
	}()
	return r, done
}

// run performs the read and turns a panic into an error.
func (r *sharedRead) run(ctx context.Context, q api.Query, read encodedRead) {
	defer r.cancel()
	defer func() {
		if v := recover(); v != nil {
			r.err = &panicError{value: v, stack: debug.Stack()}
		}
	}()
	if r.after != nil {
		select {
		case <-r.after:
		case <-ctx.Done():
		}
	}
	r.result, r.err = read(ctx, q)
}

// close prevents further requests from joining.
func (s *sharedReads) close(r *sharedRead) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.open = false
}

// end marks the read as finished and returns the groups to wake.
func (s *sharedReads) end(k readKey, r *sharedRead) []chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.open = false
	if s.latest[k] == r {
		delete(s.latest, k)
	}
	close(r.done)
	return r.groups
}

// leave removes a request that is no longer waiting. The last request to leave cancels the read and waits for it to
// finish.
func (s *sharedReads) leave(r *sharedRead) {
	s.mu.Lock()
	r.waiting--
	last := r.waiting == 0
	s.mu.Unlock()
	if last {
		r.cancel()
		<-r.done
	}
}

// panicError propagates a panic to all requests sharing the read.
type panicError struct {
	value any
	stack []byte
}

func (*panicError) Error() string { return "the request handler panicked" }

package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

// counter is a cluster with one job. Reads return the job's version, and take some time, as on a real leader.
type counter struct {
	echo
	took func() time.Duration

	mu      sync.Mutex
	version uint64
	changed chan struct{}
	reads   atomic.Int64 // reads that have not been cancelled
	open    atomic.Int32
}

func newCounter() *counter {
	return &counter{version: 1, changed: make(chan struct{}), took: func() time.Duration { return time.Millisecond }}
}

func (c *counter) set(version uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.version = version
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *counter) now() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.version
}

func (c *counter) Job(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
	c.open.Add(1)
	defer c.open.Add(-1)
	for {
		c.mu.Lock()
		version, changed := c.version, c.changed
		c.mu.Unlock()
		if q.Index == 0 || version > q.Index {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, api.ReadMeta{}, ctx.Err()
		}
	}
	q.Awake()
	time.Sleep(c.took())
	c.mu.Lock()
	c.reads.Add(1)
	version := c.version
	c.mu.Unlock()
	if name == "panic" {
		panic("test panic")
	}
	time.Sleep(c.took())
	return &api.JobStatus{Job: &api.Job{Name: name, Version: version}}, api.ReadMeta{Index: version, Stale: q.Stale},
		nil
}

func request(ctx context.Context, h http.Handler, url string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", url, nil))
	return w
}

// together sends n requests at the same time. The returned function waits for the responses.
func together(ctx context.Context, h http.Handler, n int, url func(i int) string) func() []*httptest.ResponseRecorder {
	out := make([]*httptest.ResponseRecorder, n)
	var all sync.WaitGroup
	for i := range out {
		all.Go(func() { out[i] = request(ctx, h, url(i)) })
	}
	return func() []*httptest.ResponseRecorder { all.Wait(); return out }
}

func always(url string) func(int) string { return func(int) string { return url } }

// TestWaitingRequestsShareARead checks that requests waiting for the same change share a single read.
func TestWaitingRequestsShareARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCounter()
		h := ownerHandler(c)
		// Requests with different timeouts share a read. Requests with a different index, job or consistency do not.
		answers := together(t.Context(), h, 1000,
			func(i int) string { return fmt.Sprintf("/v1/jobs/web?index=1&wait=%dm", 1+i%9) })
		older := together(t.Context(), h, 10, always("/v1/jobs/web?index=2"))
		stale := together(t.Context(), h, 10, always("/v1/jobs/web?index=1&stale"))
		other := together(t.Context(), h, 10, always("/v1/jobs/api?index=1"))
		synctest.Wait()
		if n := c.open.Load(); n != 4 {
			t.Errorf("%d reads wait, want 4", n)
		}
		c.set(2)
		var first *httptest.ResponseRecorder
		for i, a := range answers() {
			if first == nil {
				first = a
			}
			if a.Code != http.StatusOK || a.Body.String() != first.Body.String() ||
				a.Header().Get(rest.HeaderIndex) != "2" {
				t.Fatalf("response %d: %d %s %s", i, a.Code, a.Header(), a.Body)
			}
		}
		stale()
		other()
		if c.reads.Load() != 3 {
			t.Errorf("%d reads, want 3", c.reads.Load())
		}
		c.set(3)
		older()
		if c.reads.Load() != 4 {
			t.Errorf("requests for a later change caused %d reads, want 1", c.reads.Load()-3)
		}
	})
}

func TestCancelledRequestKeepsSharedRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCounter()
		h := ownerHandler(c)
		first, leave := context.WithCancel(t.Context())
		gone := together(first, h, 1, always("/v1/jobs/web?index=1"))
		synctest.Wait()
		second, leaveToo := context.WithCancel(t.Context())
		stays := together(second, h, 1, always("/v1/jobs/web?index=1"))
		synctest.Wait()
		leave()
		if a := gone()[0]; a.Code == http.StatusOK {
			t.Errorf("cancelled request succeeded: %s", a.Body)
		}
		if c.open.Load() != 1 {
			t.Error("the read ended although a request still waits")
		}
		leaveToo()
		stays()
		if c.open.Load() != 0 {
			t.Error("the read continues although no request waits")
		}
		// The next request must not join the cancelled read.
		c.set(2)
		if a := request(t.Context(), h, "/v1/jobs/web?index=1"); a.Code != http.StatusOK {
			t.Errorf("%d %s", a.Code, a.Body)
		}
	})
}

func TestEachRequestHasItsOwnTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCounter()
		h := ownerHandler(c)
		begin := time.Now()
		minutes := together(t.Context(), h, 3,
			func(i int) string { return fmt.Sprintf("/v1/jobs/web?index=1&wait=%dm", i+1) })
		crowd := together(t.Context(), h, 500, always("/v1/jobs/web?index=1&wait=30s"))
		for _, a := range crowd() {
			if a.Code != http.StatusOK || a.Header().Get(rest.HeaderIndex) != "1" {
				t.Fatalf("%d %s %s", a.Code, a.Header(), a.Body)
			}
		}
		if took := time.Since(begin); took < 30*time.Second || took > 31*time.Second {
			t.Errorf("a wait of 30 s took %s", took)
		}
		if c.reads.Load() > 2 {
			t.Errorf("500 requests with the same timeout caused %d reads", c.reads.Load())
		}
		minutes()
		if took := time.Since(begin); took < 3*time.Minute || took > 3*time.Minute+time.Second {
			t.Errorf("a wait of 3 min took %s", took)
		}
	})
}

func TestPanicReachesAllSharedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCounter()
		answers := together(t.Context(), ownerHandler(c), 3, always("/v1/jobs/panic?index=1"))
		synctest.Wait()
		c.set(2)
		for _, a := range answers() {
			if a.Code != http.StatusInternalServerError ||
				a.Header().Get(httpio.HeaderCode) != string(api.CodeInternal) {
				t.Errorf("%d %s", a.Code, a.Body)
			}
		}
	})
}

// A read that has seen the state is too old for a request that arrives after the next change.
func TestLateRequestGetsItsOwnRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCounter()
		h := ownerHandler(c)
		early := together(t.Context(), h, 1, always("/v1/jobs/web?index=1"))
		synctest.Wait()
		c.set(2)
		time.Sleep(c.took() * 3 / 2) // The read has seen version 2, and has yet to return.
		c.set(3)
		late := request(t.Context(), h, "/v1/jobs/web?index=1")
		first, second := early()[0].Header().Get(rest.HeaderIndex), late.Header().Get(rest.HeaderIndex)
		if first != "2" || second != "3" {
			t.Errorf("got versions %q and %q, want 2 and 3", first, second)
		}
	})
}

func TestCancelledReadsAreErrors(t *testing.T) {
	var s sharedReads
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := s.do(ctx, "/v1/jobs", api.Query{}, func(ctx context.Context, _ api.Query) (response, error) {
		<-ctx.Done()
		return response{}, ctx.Err()
	})
	if !errors.Is(err, context.Canceled) || len(s.latest) != 0 {
		t.Errorf("%v, %d reads left", err, len(s.latest))
	}
}

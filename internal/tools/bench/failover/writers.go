package failover

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/tools/bench/cluster"
)

const (
	// workers is the number of concurrent writers. Each updates its own job, one write at a time. This is enough to
	// sustain the target rate without flooding the servers during an election.
	workers = 64
	// requestTimeout is how long a writer waits for a response. It exceeds the servers' own timeout for finding a
	// leader.
	requestTimeout = 10 * time.Second
	retryDelay     = 5 * time.Millisecond // delay before trying another server
)

// writers is a pool of workers that write to the HTTP API at a fixed rate. Its methods must be called from a single
// goroutine.
type writers struct {
	servers *cluster.Cluster
	rate    int
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	writers []*writer
	// verifying holds back new writes. On a slow host, each check would otherwise leave more to check than the last.
	verifying atomic.Bool

	mu           sync.Mutex // guards the fields below while the workers run
	acknowledged int
	failed       map[api.Code]int // failed attempts by error code
	unexpected   map[string]int   // those that a client would not retry, by message
	lost         int
	since        time.Time // The first successful write sent after this time is reported on the channel below.
	accepted     chan time.Time
}

// writer writes to one job. Its mutable fields are guarded by writers.mu.
type writer struct {
	job     string
	sent    int     // sequence number of the latest write
	last    int     // sequence number of the latest acknowledged write
	pending []write // acknowledged writes that have not been verified yet
}

// write is an acknowledged write.
type write struct {
	number int
	index  uint64
}

func newWriters(servers *cluster.Cluster, rate int) *writers {
	w := &writers{servers: servers, rate: rate, failed: map[api.Code]int{}, unexpected: map[string]int{}}
	for i := range workers {
		w.writers = append(w.writers, &writer{job: fmt.Sprintf("job-%d", i)})
	}
	return w
}

// start registers all jobs and starts the workers, which keep writing until stop is called.
func (w *writers) start(ctx context.Context) error {
	for _, wr := range w.writers {
		if _, err := w.servers.API(0).RegisterJobs(ctx, wr.submission(0), api.WriteMeta{}); err != nil {
			return err
		}
	}
	ctx, w.cancel = context.WithCancel(ctx)
	tickets := make(chan struct{}, workers)
	w.wg.Go(func() {
		tick := time.NewTicker(time.Second / time.Duration(w.rate))
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
			if w.verifying.Load() {
				continue
			}
			select {
			case tickets <- struct{}{}:
			default: // all workers are waiting for a leader; drop this write
			}
		}
	})
	for i, wr := range w.writers {
		w.wg.Go(func() { w.work(ctx, wr, i%w.servers.Size(), tickets) })
	}
	return nil
}

// stop stops the workers. It may be called more than once.
func (w *writers) stop() {
	w.cancel()
	w.wg.Wait()
}

func (w *writers) work(ctx context.Context, wr *writer, server int, tickets <-chan struct{}) {
	for {
		select {
		case <-tickets:
		case <-ctx.Done():
			return
		}
		server = w.write(ctx, wr, server)
	}
}

// write performs one write and returns the server to use next. It tries each server in turn until the write is
// acknowledged. Retries reuse the request ID, so the write is applied only once even if a response is lost.
func (w *writers) write(ctx context.Context, wr *writer, server int) int {
	w.mu.Lock()
	wr.sent++
	number := wr.sent
	w.mu.Unlock()
	for ctx.Err() == nil {
		began := time.Now()
		try, cancel := context.WithTimeout(ctx, requestTimeout)
		registered, err := w.servers.API(server).RegisterJobs(try, wr.submission(number),
			api.WriteMeta{RequestID: wr.requestID(number)})
		cancel()
		if err == nil {
			w.acknowledge(wr, number, registered.Index, began)
			return server
		}
		if ctx.Err() != nil {
			break // The benchmark is over, and has canceled this write itself.
		}
		w.fail(err)
		server = (server + 1) % w.servers.Size()
		if sleep(ctx, retryDelay) != nil {
			break
		}
	}
	return server
}

// fail records an unacknowledged write attempt.
func (w *writers) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failed[api.CodeOf(err)]++
	if !rest.Retryable(err, true) {
		w.unexpected[err.Error()]++
	}
}

func (w *writers) acknowledge(wr *writer, number int, index uint64, began time.Time) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.acknowledged++
	wr.last = number
	wr.pending = append(wr.pending, write{number, index})
	if w.accepted != nil && began.After(w.since) {
		w.accepted <- now // The channel is buffered, so this send never blocks.
		w.accepted = nil
	}
}

// nextAccepted watches for the first successful write that was sent after the given time. The returned channel receives
// the time at which that write was accepted.
func (w *writers) nextAccepted(since time.Time) <-chan time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	ch := make(chan time.Time, 1)
	w.since, w.accepted = since, ch
	return ch
}

// verifyWrites checks all writes acknowledged since the previous call. It resends each write with its original request
// ID and expects the same result.
func (w *writers) verifyWrites(ctx context.Context) error {
	w.verifying.Store(true)
	defer w.verifying.Store(false)
	var wg sync.WaitGroup
	errs := make([]error, len(w.writers))
	for i, wr := range w.writers {
		w.mu.Lock()
		pending := wr.pending
		wr.pending = nil
		w.mu.Unlock()
		wg.Go(func() { errs[i] = w.verifyWriter(ctx, wr, pending) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (w *writers) verifyWriter(ctx context.Context, wr *writer, pending []write) error {
	for _, p := range pending {
		index, err := w.resend(ctx, wr, p.number)
		if err != nil {
			return fmt.Errorf("failed to check write %d of %s: %w", p.number, wr.job, err)
		}
		if index != p.index {
			w.mu.Lock()
			w.lost++
			w.mu.Unlock()
		}
	}
	return nil
}

// resend repeats a write and returns the index from the response. It retries while the servers are busy or have no
// leader, which can happen on an overloaded machine.
func (w *writers) resend(ctx context.Context, wr *writer, number int) (uint64, error) {
	for deadline := time.Now().Add(recoveryTimeout); ; {
		registered, err := w.servers.API(number%w.servers.Size()).RegisterJobs(ctx, wr.submission(number),
			api.WriteMeta{RequestID: wr.requestID(number)})
		if err == nil {
			return registered.Index, nil
		}
		if time.Now().After(deadline) || api.CodeOf(err) == api.CodeConflict {
			return 0, err
		}
		if err := sleep(ctx, retryDelay); err != nil {
			return 0, err
		}
	}
}

// verifyJobs checks the final content of all jobs.
func (w *writers) verifyJobs(ctx context.Context) error {
	if err := w.verifyWrites(ctx); err != nil {
		return err
	}
	for _, wr := range w.writers {
		status, _, err := w.servers.API(0).Job(ctx, wr.job, api.Query{})
		if err != nil {
			return fmt.Errorf("failed to check %s: %w", wr.job, err)
		}
		var number int
		if _, err := fmt.Sscanf(status.Job.Meta["write"], "%d", &number); err != nil {
			return fmt.Errorf("%s has an invalid write number %q: %w", wr.job, status.Job.Meta["write"], err)
		}
		if number < wr.last || number > wr.sent {
			w.lost++
		}
	}
	return nil
}

func (o *writer) requestID(number int) string { return fmt.Sprintf("%s/%d", o.job, number) }

// submission returns the job spec for the given sequence number. The job can never be placed, so writes are the only
// load on the servers.
func (o *writer) submission(number int) api.Submission {
	source := fmt.Sprintf("job %q {\n  meta = { write = \"%d\" }\n  task \"idle\" {\n    driver = \"fake\"\n    image  = \"none\"\n  }\n}\n", o.job, number)
	return api.Submission{Source: source, FileName: "failover.hcl"}
}

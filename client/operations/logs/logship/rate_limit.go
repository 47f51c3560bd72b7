package logship

import (
	"context"
	"fmt"
	"math"
	"time"

	"cube/api"
	"cube/internal/lib/share"
)

// A receiver may rate-limit one job and accept the others. For example, Loki limits each stream. The response doesn't
// reliably say which job is affected, so the sender retries each job of a rate-limited batch separately.

const (
	// maxBacklogBytes bounds the memory of all backlogs together. Once it is reached, all jobs have to wait.
	maxBacklogBytes = 16 * batchBytes
	// maxBatchHalvings limits how far batches shrink on repeated attempts. Loki answers 429 for any batch that exceeds
	// its burst size, so waiting is not always enough.
	maxBatchHalvings = 6
)

// jobKey identifies a job.
type jobKey struct{ namespace, name string }

func (k jobKey) root() api.Root { return api.RootNamespace(k.namespace) }

// rateLimited means that the receiver has answered with status 429.
type rateLimited struct{ throttled }

// backlog holds the entries of a rate-limited job. The job's readers are paused while the backlog exists, so it only
// grows by the entries that were already on their way. Only the sender uses it.
type backlog struct {
	entries  []entry
	failures int
	retryAt  time.Time
}

// waitForJob blocks while the job is rate-limited. It returns an error if ctx is done.
func (s *Shipper) waitForJob(ctx context.Context, job jobKey) error {
	s.mu.Lock()
	resumed := s.paused[job]
	s.mu.Unlock()
	if resumed != nil {
		select {
		case <-resumed:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// waitForBacklogs blocks while a namespace has half of maxBacklogBytes. The entries that are already on their way don't
// fill the other half.
func (s *Shipper) waitForBacklogs(ctx context.Context, namespace api.Root) error {
	err := s.backlogBytes.Wait(ctx, namespace, share.Each(maxBacklogBytes/2))
	if err == nil {
		s.backlogBytes.Release(namespace, 1)
	}
	return err
}

// addToBacklog appends an entry to its job's backlog. A new backlog is due immediately.
func (s *sender) addToBacklog(e entry) {
	job := e.source.job
	if s.backlogs[job] == nil {
		s.backlogs[job] = &backlog{}
		s.mu.Lock()
		s.paused[job] = make(chan struct{})
		s.mu.Unlock()
	}
	s.backlogs[job].entries = append(s.backlogs[job].entries, e)
	s.backlogBytes.Take(job.root(), int64(e.size()), share.Each(math.MaxInt64)) // waitForBacklogs is the limit.
}

// retryBacklogs sends the backlogs that are due, and sets the timer for the next attempt.
func (s *sender) retryBacklogs(ctx context.Context) {
	var next time.Time
	for job, b := range s.backlogs {
		if !b.retryAt.After(time.Now()) {
			s.retryBacklog(ctx, job, b)
		}
		if len(b.entries) == 0 {
			continue
		}
		if next.IsZero() || b.retryAt.Before(next) {
			next = b.retryAt
		}
	}
	s.retryDue = nil
	if len(s.backlogs) > 0 {
		s.retryDue = time.After(time.Until(next))
	}
}

// retryBacklog sends a job's backlog until the receiver limits the job again. If the whole backlog is delivered, the
// job's readers resume.
func (s *sender) retryBacklog(ctx context.Context, job jobKey, b *backlog) {
	for len(b.entries) > 0 {
		batch := firstEntries(b.entries, batchBytes>>min(b.failures, maxBatchHalvings))
		done, limited := s.deliver(ctx, batch)
		for _, e := range batch[:done] {
			s.backlogBytes.Release(job.root(), int64(e.size()))
		}
		clear(batch[:done]) // frees the lines
		b.entries = b.entries[done:]
		if limited != nil {
			s.postpone(job, limited)
		}
		if done < len(batch) {
			return
		}
		b.failures = max(b.failures-1, 0)
	}
	delete(s.backlogs, job)
	s.mu.Lock()
	close(s.paused[job])
	delete(s.paused, job)
	s.mu.Unlock()
	if len(s.backlogs) == 0 {
		s.status.recovered(s.log)
	}
}

// postpone reports that a job is rate-limited and schedules the next attempt for its backlog.
func (s *sender) postpone(job jobKey, limited *rateLimited) {
	s.status.failed(s.log, s.current,
		fmt.Errorf("job %q in namespace %q is rate-limited: %w", job.name, job.namespace, limited.error))
	b := s.backlogs[job]
	b.retryAt = time.Now().Add(max(retryDelay(b.failures), limited.wait))
	b.failures = min(b.failures+1, maxBatchHalvings)
}

// firstEntries returns as many entries as fit in the given number of bytes, but at least one.
func firstEntries(entries []entry, bytes int) []entry {
	for i, e := range entries {
		bytes -= e.size()
		if bytes < 0 {
			return entries[:max(i, 1)]
		}
	}
	return entries
}

package logship

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
)

const (
	// A batch is sent when it reaches batchBytes, or batchDelay after its first line was read.
	batchBytes = 1 << 20
	batchDelay = time.Second
	// lineOverhead approximates the size of a line's fields, so that empty lines also fill a batch.
	lineOverhead = 200

	sendTimeout   = 30 * time.Second // enough for a full batch at 300 kbit/s
	stopTimeout   = 2 * time.Second  // A receiver that hangs must not delay an agent restart for long.
	maxRetryDelay = 30 * time.Second
	// saveInterval limits disk writes. After a crash, the lines shipped since the last save are sent again.
	saveInterval = 5 * time.Second
)

// receiver is a connection to a target. Only the sender uses it.
type receiver interface {
	// send delivers lines in order. After any error other than a *rejection, the same lines can be sent again.
	send(ctx context.Context, lines []line) error
	close()
}

// rejection means that the receiver will never accept some of the lines in a batch.
type rejection struct {
	lines    int
	reason   string
	tooLarge bool // the receiver may accept a smaller batch
	invalid  bool // the receiver considers the request invalid, which may or may not be due to the lines
}

func (r *rejection) Error() string { return r.reason }

// throttled means that the receiver has asked the sender to wait.
type throttled struct {
	error
	wait time.Duration
}

// retryDelay returns a randomized delay, so that the nodes of a cluster don't all retry at the same moment.
func retryDelay(failures int) time.Duration {
	limit := backoff.Delay(time.Second, maxRetryDelay, failures)
	return limit/2 + rand.N(limit/2)
}

// sender delivers the queue's entries, one batch at a time.
type sender struct {
	*Shipper
	current    *Target // the target for which the receiver was created
	receiver   receiver
	saveFailed bool

	batch    []entry // contains no entries of jobs that have a backlog
	bytes    int
	batchDue <-chan time.Time // nil if the batch is empty

	backlogs map[jobKey]*backlog
	retryDue <-chan time.Time // nil if there are no backlogs
}

// run sends batches until the shipper is stopped.
func (s *sender) run() {
	// Requests outlive the shipper's context, so that a clean restart doesn't cause duplicate lines.
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	context.AfterFunc(s.ctx, func() { time.AfterFunc(stopTimeout, cancel) })
	save := time.NewTicker(saveInterval)
	defer save.Stop()
	s.backlogs = map[jobKey]*backlog{}
	targetChanged := s.targetChanged.Wait()
	for s.ctx.Err() == nil {
		queue := s.queue
		if s.backlogBytes.Total() >= maxBacklogBytes {
			queue = nil
		}
		select {
		case e := <-queue:
			s.add(e)
			if s.bytes >= batchBytes {
				s.flush(ctx)
			}
		case <-s.batchDue:
			s.flush(ctx)
		case <-s.retryDue:
			s.retryBacklogs(ctx)
		case <-targetChanged:
			targetChanged = s.targetChanged.Wait()
			for _, b := range s.backlogs {
				b.retryAt = time.Time{}
			}
			s.retryBacklogs(ctx)
		case <-save.C:
			s.save()
			s.status.logLoss(s.log, lossReportDelay)
		case <-s.ctx.Done():
		}
	}
	s.flush(ctx)
	s.save()
	s.status.logLoss(s.log, 0)
	if s.receiver != nil {
		s.receiver.close()
	}
}

func (s *sender) add(e entry) {
	if s.backlogs[e.source.job] != nil {
		s.addToBacklog(e)
		return
	}
	s.batch = append(s.batch, e)
	s.bytes += e.size()
	if s.batchDue == nil {
		s.batchDue = time.After(batchDelay)
	}
}

// flush delivers the current batch. If the batch is rate-limited, its entries move to the backlogs of their jobs.
func (s *sender) flush(ctx context.Context) {
	done, limited := s.deliver(ctx, s.batch)
	rest := s.batch[done:]
	if len(rest) > 0 && limited == nil { // The shipper is stopping, and run makes one last attempt.
		s.batch = rest
		return
	}
	s.batch = nil
	s.bytes = 0
	s.batchDue = nil
	if limited == nil {
		return
	}
	for _, e := range rest {
		s.addToBacklog(e)
	}
	job := rest[0].source.job
	hasOtherJobs := slices.ContainsFunc(rest, func(e entry) bool { return e.source.job != job })
	if !hasOtherJobs { // Otherwise, it is not known yet which job the receiver limits.
		s.postpone(job, limited)
	}
	s.retryBacklogs(ctx)
}

// deliver sends entries until the receiver accepts or rejects them, and advances the positions. It returns how many
// entries are done. It only stops early if the receiver rate-limits the request or the shipper is stopped.
func (s *sender) deliver(ctx context.Context, entries []entry) (done int, _ *rateLimited) {
	lines := linesOf(entries)
	for failures := 0; len(lines) > 0; failures++ {
		targetChanged := s.targetChanged.Wait()
		err := s.send(ctx, lines)
		rejected, isRejection := errors.AsType[*rejection](err)
		if isRejection {
			if rejected.tooLarge && len(lines) > 1 {
				return s.deliverHalves(ctx, entries)
			}
			s.status.addRejection(rejected)
		}
		if err == nil || isRejection {
			if len(s.backlogs) == 0 {
				s.status.recovered(s.log)
			}
			break
		}
		if limited, ok := errors.AsType[*rateLimited](err); ok || s.ctx.Err() != nil {
			return 0, limited
		}
		s.status.failed(s.log, s.current, err)
		s.save() // Save now in case the agent crashes during the outage.
		wait := retryDelay(failures)
		if t, ok := errors.AsType[*throttled](err); ok {
			wait = max(wait, t.wait)
		}
		if !signal.Wait(s.ctx, targetChanged, time.Now().Add(wait)) {
			return 0, nil
		}
	}
	s.advance(entries)
	return len(entries), nil
}

func (s *sender) deliverHalves(ctx context.Context, entries []entry) (done int, _ *rateLimited) {
	half := len(entries) / 2
	if done, limited := s.deliver(ctx, entries[:half]); done < half {
		return done, limited
	}
	done, limited := s.deliver(ctx, entries[half:])
	return half + done, limited
}

func linesOf(entries []entry) []line {
	lines := make([]line, 0, len(entries))
	for _, e := range entries {
		if e.labels != nil {
			lines = append(lines, e.line)
		}
	}
	return lines
}

// advance records that the entries don't have to be sent again.
func (s *sender) advance(entries []entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range entries {
		e.source.sent = e.position
		s.file.changed = true
	}
}

// send makes one attempt to send lines to the latest target.
func (s *sender) send(ctx context.Context, lines []line) error {
	if t := s.target.Load(); t != s.current {
		if s.receiver != nil {
			s.receiver.close()
		}
		s.current = t
		s.receiver = t.newReceiver()
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	return s.receiver.send(ctx, lines)
}

func (s *sender) save() {
	err := s.savePositions()
	if err != nil && !s.saveFailed {
		s.log.Warn("failed to save log shipping positions; some lines will be sent again after a restart", "error", err)
	}
	s.saveFailed = err != nil
}

package logship

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"cube/internal/signal"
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
}

func (r *rejection) Error() string { return r.reason }

// throttled means that the receiver has asked the sender to wait.
type throttled struct {
	error
	wait time.Duration
}

// retryDelay returns a randomized delay, so that the nodes of a cluster don't all retry at the same moment.
func retryDelay(failures int) time.Duration {
	limit := min(time.Second<<min(failures, 10), maxRetryDelay)
	return limit/2 + rand.N(limit/2)
}

// sender delivers the queue's entries, one batch at a time.
type sender struct {
	*Shipper
	current    *Target // the target for which the receiver was created
	receiver   receiver
	lines      []line
	bytes      int
	positions  map[*source]position // the positions after the current batch
	saveFailed bool
}

// run sends batches until the shipper is stopped.
func (s *sender) run() {
	// Requests outlive the shipper's context, so that a clean restart doesn't cause duplicate lines.
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	context.AfterFunc(s.ctx, func() { time.AfterFunc(stopTimeout, cancel) })
	save := time.NewTicker(saveInterval)
	defer save.Stop()
	s.positions = map[*source]position{}
	var due <-chan time.Time
	for s.ctx.Err() == nil {
		select {
		case e := <-s.queue:
			s.add(e)
			if s.bytes >= batchBytes {
				s.flush(ctx)
				due = nil
			} else if due == nil {
				due = time.After(batchDelay)
			}
		case <-due:
			s.flush(ctx)
			due = nil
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
	s.positions[e.source] = e.position
	if e.labels != nil {
		s.lines = append(s.lines, e.line)
		s.bytes += len(e.text) + lineOverhead
	}
}

// flush delivers the current batch and advances the positions. It only gives up if the shipper is stopped.
func (s *sender) flush(ctx context.Context) {
	if len(s.lines) > 0 && !s.deliver(ctx, s.lines) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for src, p := range s.positions {
		src.sent = p
		s.file.changed = true
	}
	clear(s.positions)
	s.lines = nil
	s.bytes = 0
}

// deliver sends lines until the receiver accepts or rejects them. It returns false if the shipper was stopped first.
func (s *sender) deliver(ctx context.Context, lines []line) bool {
	for failures := 0; ; failures++ {
		targetChanged := s.targetChanged.Wait()
		err := s.send(ctx, lines)
		rejected, isRejection := errors.AsType[*rejection](err)
		if err == nil || isRejection {
			s.status.recovered(s.log)
		}
		switch {
		case err == nil:
			return true
		case isRejection && rejected.tooLarge && len(lines) > 1:
			return s.deliver(ctx, lines[:len(lines)/2]) && s.deliver(ctx, lines[len(lines)/2:])
		case isRejection:
			s.status.addRejection(rejected)
			return true
		case s.ctx.Err() != nil:
			return false
		}
		s.status.failed(s.log, s.current, err)
		s.save() // Save now in case the agent crashes during the outage.
		wait := retryDelay(failures)
		if t, ok := errors.AsType[*throttled](err); ok {
			wait = max(wait, t.wait)
		}
		if !signal.Wait(s.ctx, targetChanged, time.Now().Add(wait)) {
			return false
		}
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

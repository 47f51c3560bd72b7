package logmerge

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// MaxSilence is how long a node or its driver may leave all requests for logs unanswered.
const MaxSilence = 5 * time.Second

// ErrSilent means that a source of logs has not answered for MaxSilence.
var ErrSilent = errors.New("no answer for " + MaxSilence.String())

// Patience gives up on a source of logs that hangs, such as a node. A source that answers any of its streams is only
// busy. Time in which the caller doesn't read doesn't count, so package stall won't serve. The zero value is ready to
// use, and it is safe for concurrent use.
type Patience struct {
	answers atomic.Uint64
	gaveUp  atomic.Bool
}

// Open opens a log that has an end. It and the log's reads return ErrSilent once the source hangs.
func (p *Patience) Open(ctx context.Context, open func(context.Context) (io.ReadCloser, error)) (io.ReadCloser, error) {
	if p.gaveUp.Load() {
		return nil, ErrSilent
	}
	ctx, cancel := context.WithCancelCause(ctx)
	l := &watchedLog{patience: p, ctx: ctx}
	l.waiting.Store(true)
	stop := p.onSilence(l.waiting.Load, func() {
		p.gaveUp.Store(true)
		cancel(ErrSilent)
	})
	l.release = func() {
		stop()
		cancel(nil)
	}
	var err error
	l.body, err = open(ctx)
	err = l.answered(err)
	if err != nil {
		l.release()
		return nil, err
	}
	return l, nil
}

// onSilence calls silent once the caller has been waiting for MaxSilence without any answer. stop waits for that call.
func (p *Patience) onSilence(waiting func() bool, silent func()) (stop func()) {
	const steps = 10 // A pause of this machine uses up only one.
	stopped := make(chan struct{})
	var watcher sync.WaitGroup
	watcher.Go(func() {
		tick := time.NewTicker(MaxSilence / steps)
		defer tick.Stop()
		seen := p.answers.Load()
		for quiet := 0; quiet < steps; {
			select {
			case <-stopped:
				return
			case <-tick.C:
			}
			quiet++
			if answers := p.answers.Load(); answers != seen || !waiting() {
				seen = answers
				quiet = 0
			}
		}
		silent()
	})
	return sync.OnceFunc(func() {
		close(stopped)
		watcher.Wait()
	})
}

// watchedLog is a log that a Patience has opened.
type watchedLog struct {
	patience *Patience
	ctx      context.Context // canceled with ErrSilent
	body     io.ReadCloser
	waiting  atomic.Bool // a call to the source is under way
	release  func()
}

func (l *watchedLog) Read(b []byte) (int, error) {
	l.waiting.Store(true)
	n, err := l.body.Read(b)
	return n, l.answered(err)
}

// answered records that a call to the source has returned, and returns the error to report.
func (l *watchedLog) answered(err error) error {
	l.waiting.Store(false)
	failed := err != nil && err != io.EOF
	if failed && errors.Is(context.Cause(l.ctx), ErrSilent) {
		return ErrSilent
	}
	l.patience.answers.Add(1)
	return err
}

func (l *watchedLog) Close() error {
	defer l.release()
	return l.body.Close()
}

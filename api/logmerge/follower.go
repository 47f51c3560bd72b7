package logmerge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

// retryPause is the time between retries.
const retryPause = 500 * time.Millisecond

// Follower streams the logs of one instance.
type Follower struct {
	Source  Source
	ID      string // ID of the allocation
	Name    string // instance name, such as web[0]
	Node    string // name of the instance's node
	Request api.LogRequest
	To      io.Writer
	Notify  func(Notice)

	// resume returns the request to send after reconnecting and reports whether the stream can continue without losing
	// any lines. If the function is nil, the stream resumes at the end of the log.
	resume       func(r api.LogRequest) (next api.LogRequest, lossless bool)
	patience     *Patience // shared with the other followers of the node; may be nil
	endReported  bool      // true once the instance's exit has been reported
	receivedData bool      // true if the last connection received any data
	interrupted  bool      // true from the time an interruption is reported until the stream reconnects
}

// Copy streams the logs over a single connection. It returns transient errors as streamErr and all others as err.
// Unless it follows, it gives up on a node that hangs, with ErrSilent.
func (f *Follower) Copy(ctx context.Context) (streamErr, err error) {
	body, err := f.open(ctx)
	if err != nil {
		if api.IsTransient(err) || errors.Is(err, ErrSilent) {
			return f.blameNode(err), nil
		}
		return nil, err
	}
	defer body.Close()
	if f.interrupted {
		f.interrupted = false
		f.notify(NoticeResumed, "%s: reconnected", f.Name)
	}
	in := &sourceReader{Reader: body}
	n, err := copyLog(f.To, in, f.notifyGap)
	f.receivedData = n > 0
	if in.err != nil {
		return f.blameNode(in.err), nil
	}
	return nil, err
}

func (f *Follower) open(ctx context.Context) (io.ReadCloser, error) {
	open := func(ctx context.Context) (io.ReadCloser, error) { return f.Source.Logs(ctx, f.ID, f.Request) }
	if !f.Request.Follow {
		return cmp.Or(f.patience, &Patience{}).Open(ctx, open)
	}
	// With -f, the user can wait, so a slow node only gets a warning. Once the log is open, silence is normal.
	stop := new(Patience).onSilence(func() bool { return true }, func() {
		if !f.interrupted {
			f.interrupted = true
			f.notify(NoticeInterrupted, "%s: %s, still waiting", f.Name, f.blameNode(ErrSilent))
		}
	})
	defer stop()
	return open(ctx)
}

// blameNode adds the node's name to ErrSilent.
func (f *Follower) blameNode(err error) error {
	if errors.Is(err, ErrSilent) {
		return fmt.Errorf("node %s has sent %w", f.Node, err)
	}
	return err
}

// Follow streams the logs until the instance exits. It reconnects if the stream is interrupted, for example because a
// server or the node's agent has failed.
func (f *Follower) Follow(ctx context.Context) error {
	warned := false
	for {
		streamErr, err := f.Copy(ctx)
		if streamErr == nil || ctx.Err() != nil {
			return err
		}
		gap := ""
		if !f.prepareRetry() {
			gap = " (some lines will be missing)"
		}
		if !warned || f.receivedData { // warn once per interruption
			f.notify(NoticeInterrupted, "%s: connection lost, retrying%s: %s", f.Name, gap, streamErr)
			f.interrupted = true
			warned = true
		}
		f.receivedData = false
		a, _, err := f.Source.Allocation(ctx, f.ID, api.Query{Stale: true})
		if err == nil && a.Phase.Terminal() {
			f.endReported = true
			f.notify(NoticeLost, "%s has ended", f.Name)
			return nil
		}
		if !signal.Pause(ctx, retryPause) {
			return nil
		}
	}
}

// prepareRetry adjusts the request so that no lines are repeated after reconnecting. It returns false if some lines may
// be lost.
func (f *Follower) prepareRetry() (lossless bool) {
	if f.resume == nil {
		f.Request.Tail = 0
		return false
	}
	f.Request, lossless = f.resume(f.Request)
	return lossless
}

func (f *Follower) notify(kind NoticeKind, format string, args ...any) {
	f.Notify(Notice{Kind: kind, ID: f.ID, Name: f.Name, Message: fmt.Sprintf(format, args...)})
}

func (f *Follower) notifyGap() {
	f.notify(NoticeGap, "%s: some lines are missing: the log was rotated or cut short", f.Name)
}

// sourceReader records read errors so that Follower.Copy can distinguish them from write errors.
type sourceReader struct {
	io.Reader
	err error
}

func (r *sourceReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		r.err = err
	}
	return n, err
}

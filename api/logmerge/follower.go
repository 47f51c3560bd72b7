package logmerge

import (
	"context"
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
	Request api.LogRequest
	To      io.Writer
	Notify  func(Notice)

	// resume returns the request to send after reconnecting and reports whether the stream can continue without losing
	// any lines. If the function is nil, the stream resumes at the end of the log.
	resume       func(r api.LogRequest) (next api.LogRequest, lossless bool)
	endReported  bool // true once the instance's exit has been reported
	receivedData bool // true if the last connection received any data
	interrupted  bool // true from the time an interruption is reported until the stream reconnects
}

// Copy streams the logs over a single connection. It returns transient errors as streamErr and all others as err.
func (f *Follower) Copy(ctx context.Context) (streamErr, err error) {
	body, err := f.Source.Logs(ctx, f.ID, f.Request)
	if err != nil {
		if api.IsTransient(err) {
			return err, nil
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
		return in.err, nil
	}
	return nil, err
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

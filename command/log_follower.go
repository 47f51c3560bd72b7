package command

import (
	"context"
	"fmt"
	"io"

	"cube/api"
	"cube/internal/signal"
)

// logFollower streams the logs of one instance.
type logFollower struct {
	*session
	cluster api.Cluster
	id      string // ID of the allocation
	name    string // instance name, such as web[0]
	request api.LogRequest
	to      io.Writer
	// resume returns the request to send after reconnecting and reports whether the stream can continue without losing
	// any lines.
	resume       func(r api.LogRequest) (next api.LogRequest, lossless bool)
	endReported  bool // true once the instance's exit has been reported
	receivedData bool // true if the last connection received any data
}

// resumeFromEnd resumes a stream at the end of the log. Lines written while disconnected are skipped.
func resumeFromEnd(r api.LogRequest) (api.LogRequest, bool) {
	r.Tail = 0
	return r, false
}

// copy streams the logs over a single connection. It returns transient errors as streamErr and all others as err.
func (o *logFollower) copy(ctx context.Context) (streamErr, err error) {
	body, err := o.cluster.Logs(ctx, o.id, o.request)
	if err != nil {
		if isTransient(err) {
			return err, nil
		}
		return nil, err
	}
	defer body.Close()
	in := &sourceReader{Reader: body}
	n, err := copyLog(o.to, in, o.warnOfGap)
	o.receivedData = n > 0
	if in.err != nil {
		return in.err, nil
	} else if err != nil {
		return nil, err
	}
	return nil, nil
}

// follow streams the logs until the instance exits. It reconnects if the stream is interrupted, for example because a
// server or the node's agent has failed.
func (o *logFollower) follow(ctx context.Context) error {
	warned := false
	for {
		streamErr, err := o.copy(ctx)
		if streamErr == nil || ctx.Err() != nil {
			return err
		}
		next, lossless := o.resume(o.request)
		o.request = next
		if !warned || o.receivedData { // warn once per interruption
			gap := ""
			if !lossless {
				gap = " (some lines will be missing)"
			}
			o.warn("%s: connection lost, retrying"+gap+": %s", printable(streamErr.Error()))
			warned = true
		}
		o.receivedData = false
		a, _, err := o.cluster.Allocation(ctx, o.id, api.Query{Stale: true})
		if err == nil && a.Phase.Terminal() {
			o.endReported = true
			o.warn("%s has ended. To see its final output, run 'cube alloc logs %s'", format{}.id(o.id))
			return nil
		}
		if !signal.Pause(ctx, retryPause) {
			return nil
		}
	}
}

// warn prints a message about the instance to standard error. The instance name is passed as the first format argument.
func (o *logFollower) warn(format string, args ...any) {
	fmt.Fprintf(o.Stderr, format+"\n", append([]any{printable(o.name)}, args...)...)
}

func (o *logFollower) warnOfGap() {
	o.warn("%s: some lines are missing: the log was rotated before they could be read")
}

// sourceReader records read errors so that logFollower.copy can distinguish them from write errors.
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

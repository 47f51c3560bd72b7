package httpserver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"strconv"
	"sync/atomic"

	"cube/agent/httpapi"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/lib/signal"
)

const (
	headerHops = "X-Cube-Hops"
	// A request is forwarded at most twice: to the leader and, if the leader has just changed, to its successor. Any
	// more hops indicate a forwarding loop between two servers.
	maxHops = 2

	// electionWait is how long a request that matches httpapi.AllowedWithoutLeader waits for a leader. After this time,
	// the request is served locally so that users can diagnose why there is no leader.
	electionWait = replica.ElectionTime
)

// forwarder is middleware that forwards leader-only requests to the leader and passes all others to the next handler. A
// request is retried only if the failed attempt can't have had any effect.
type forwarder struct {
	transport  func(serverID string) http.RoundTripper
	leadership replica.LeaderSource
	local      func(*http.Request) bool
	next       http.Handler
}

func (f *forwarder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if f.local(r) {
		f.next.ServeHTTP(w, r)
		return
	}
	hops, _ := strconv.Atoi(r.Header.Get(headerHops)) // A missing or invalid header counts as zero hops.
	timeout := replica.LeaderWait
	if httpapi.AllowedWithoutLeader(r) {
		timeout = electionWait
	}
	var body *replayBody
	var unreachable error // why the last attempt did not reach the leader
	answered := signal.Retry(r.Context(), timeout, f.leadership.LeaderChanged, func() (done, attempted bool) {
		leader, self, known := f.leadership.LeaderInfo()
		unreachable = nil
		if !self && hops >= maxHops {
			httpio.WriteError(w, api.Errorf(api.CodeNotLeader,
				"this server is not the leader and the request has already been forwarded %d times", hops))
			return true, true
		}
		if body == nil && known {
			var err error
			body, err = newReplayBody(r)
			if err != nil {
				httpio.WriteError(w, err)
				return true, true
			}
		}
		switch {
		case self:
			done = f.serve(w, r, body)
		case known:
			done, unreachable = f.forward(w, r, leader.ID, hops+1, body)
		}
		return done, known
	})
	if answered {
		return
	}
	switch {
	case httpapi.AllowedWithoutLeader(r):
		f.next.ServeHTTP(w, r)
	case unreachable != nil:
		httpio.WriteError(w, api.Errorf(api.CodeUnavailable, "this server cannot reach the leader: %w", unreachable))
	default:
		httpio.WriteError(w, api.Errorf(api.CodeNoLeader, "the cluster has no leader: nothing was changed. Check the servers with 'cube server members', then try again"))
	}
}

// serve handles the request locally. If this server is no longer the leader, it returns false and leaves w untouched so
// that the caller can forward the request to the new leader.
func (f *forwarder) serve(w http.ResponseWriter, r *http.Request, body *replayBody) bool {
	r.Body = body.reader()
	if !body.replayable {
		f.next.ServeHTTP(w, r)
		return true
	}
	d := &notLeaderFilter{ResponseWriter: w}
	f.next.ServeHTTP(d, r)
	return !d.dropped
}

// notLeaderFilter is a ResponseWriter that suppresses "not the leader" error responses.
type notLeaderFilter struct {
	http.ResponseWriter
	wroteHeader, dropped bool
}

func (d *notLeaderFilter) WriteHeader(status int) {
	if !d.wroteHeader && api.Code(d.Header().Get(httpio.HeaderCode)) == api.CodeNotLeader {
		d.dropped = true
		d.Header().Del(httpio.HeaderCode)
	}
	d.wroteHeader = true
	if !d.dropped {
		d.ResponseWriter.WriteHeader(status)
	}
}

func (d *notLeaderFilter) Write(b []byte) (int, error) {
	d.wroteHeader = true
	if d.dropped {
		return len(b), nil
	}
	return d.ResponseWriter.Write(b)
}

// Unwrap lets http.ResponseController access the connection.
func (d *notLeaderFilter) Unwrap() http.ResponseWriter { return d.ResponseWriter }

// forward sends the request to the leader and copies the response to w. If the request failed and can be retried, it
// returns false and does not write to w. err is set if the other server could not be reached.
func (f *forwarder) forward(w http.ResponseWriter, r *http.Request, leaderID string, hops int,
	body *replayBody) (done bool, err error) {
	sent := &senderBody{ReadCloser: body.reader()}
	out := outgoingRequest(r, sent)
	out.ContentLength = body.length
	out.Header.Set(headerHops, strconv.Itoa(hops))
	setCallerHeader(out)
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	// A former leader still relays logs and commands, so upgrades and responses that have begun stay with it.
	stop := func() {}
	if _, upgrade := httpio.WantsUpgrade(r); !upgrade {
		stop = replica.CancelWhenReplaced(f.leadership, leaderID, replica.AnswerGrace,
			func() { cancel(replica.Replaced()) })
	}
	resp, err := f.transport(leaderID).RoundTrip(out.WithContext(ctx))
	stop()
	if err != nil {
		if readErr := sent.readErr.Load(); readErr != nil {
			httpio.WriteError(w, bodyError(*readErr))
			return true, nil
		}
		abortIfGone(r)
		safeToRepeat := r.Method == http.MethodGet || errors.Is(err, replica.ErrNotSent)
		if body.replayable && safeToRepeat {
			return false, err
		}
		httpio.WriteError(w, api.Errorf(api.CodeUnknown,
			"the connection to the leader was lost: the request may or may not have been applied (%v)", err))
		return true, nil
	}
	defer resp.Body.Close()
	if body.replayable && api.Code(resp.Header.Get(httpio.HeaderCode)) == api.CodeNotLeader {
		return false, nil
	}
	copyResponse(w, r, resp)
	return true, nil
}

// outgoingRequest returns a copy of r to send to another agent.
func outgoingRequest(r *http.Request, body io.ReadCloser) *http.Request {
	out := r.Clone(r.Context())
	out.URL.Scheme = "http"
	out.URL.Host = "cube"
	out.Host = "cube"
	out.RequestURI = ""
	out.Body = body
	for _, h := range []string{"Connection", "Keep-Alive", "Te", "Trailer", "Transfer-Encoding", "Upgrade"} {
		out.Header.Del(h)
	}
	if protocol, ok := httpio.WantsUpgrade(r); ok {
		out.Header.Set("Connection", "Upgrade")
		out.Header.Set("Upgrade", protocol)
	}
	return out
}

// copyResponse copies a response to w. It flushes after each read, so that logs and long polls arrive immediately. If
// the response switches protocols, it copies data in both directions.
func copyResponse(w http.ResponseWriter, r *http.Request, resp *http.Response) {
	if resp.StatusCode == http.StatusSwitchingProtocols {
		httpio.ForwardUpgrade(w, r, resp)
		return
	}
	maps.Copy(w.Header(), resp.Header)
	w.WriteHeader(resp.StatusCode)
	control := http.NewResponseController(w)
	if resp.ContentLength < 0 {
		control.Flush() // send the headers now so that streaming clients know they are connected
	}
	size := int64(32 << 10)
	if resp.ContentLength > 0 {
		size = min(size, resp.ContentLength)
	}
	buf := make([]byte, size)
	for {
		n, err := resp.Body.Read(buf)
		if n > 0 {
			if _, err := w.Write(buf[:n]); err != nil {
				return // the client has disconnected
			}
			control.Flush()
		}
		if err == io.EOF {
			return
		}
		if err != nil {
			panic(http.ErrAbortHandler) // don't let a truncated response look complete
		}
	}
}

// abortIfGone aborts the request if the client has disconnected. If the handler simply returned, net/http would send an
// empty 200 response, which a client with a half-closed connection would mistake for success.
func abortIfGone(r *http.Request) {
	if r.Context().Err() != nil {
		panic(http.ErrAbortHandler)
	}
}

// maxForwardBody limits the size of request bodies, which are buffered in memory for retries. The largest
// legitimate bodies are node inventories, at about a third of this limit. Snapshots are streamed and never retried.
const maxForwardBody = 16 << 20

// replayBody buffers a request body in memory so that the request can be retried. PUT bodies (snapshots) are streamed
// instead and can only be sent once.
type replayBody struct {
	buffered   []byte
	stream     io.ReadCloser // nil if the body is buffered
	length     int64
	replayable bool
}

func newReplayBody(r *http.Request) (*replayBody, error) {
	if r.Body == nil || r.Body == http.NoBody {
		return &replayBody{replayable: true}, nil
	}
	if r.Method == http.MethodPut {
		return &replayBody{stream: r.Body, length: r.ContentLength}, nil
	}
	buffered, err := io.ReadAll(io.LimitReader(r.Body, maxForwardBody+1))
	if err != nil {
		return nil, bodyError(err)
	}
	if len(buffered) > maxForwardBody {
		return nil, api.Errorf(api.CodeTooLarge, "the request body must not exceed %d bytes", maxForwardBody)
	}
	return &replayBody{buffered: buffered, length: int64(len(buffered)), replayable: true}, nil
}

func (b *replayBody) reader() io.ReadCloser {
	if b.stream != nil {
		return b.stream
	}
	return io.NopCloser(bytes.NewReader(b.buffered))
}

// senderBody wraps a request body that is being forwarded to another agent. It records read errors so that failures on
// the sender's side can be told apart from upstream failures.
type senderBody struct {
	io.ReadCloser
	readErr atomic.Pointer[error]
}

func (b *senderBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		b.readErr.Store(&err)
	}
	return n, err
}

// bodyError returns the API error for a request body that could not be read.
func bodyError(err error) error {
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return api.Errorf(api.CodeTooLarge, "the request body must not exceed %d bytes", tooLarge.Limit)
	}
	return api.Errorf(api.CodeInvalid, "failed to read request body: %w", err)
}

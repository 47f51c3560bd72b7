package watch

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/sync/errgroup"

	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/lib/signal"
	"cube/internal/lib/stall"
)

const (
	maxSubscriptions  = 16
	maxRequestSize    = 16 << 10 // enough for /v1/usage with a screenful of instance IDs
	heartbeatInterval = 5 * time.Second
	writeTimeout      = 30 * time.Second // A client that doesn't accept any data for this long is disconnected.
)

// SubscriptionRequest is a message from the client. It starts or replaces a subscription, or cancels it if Path is
// empty.
type SubscriptionRequest struct {
	Sub    uint32 // required; a positive number that identifies the subscription
	Path   string // path and query of a GET route
	Stream bool   // the route responds with one JSON value per line
}

// SubscriptionMessage is a message to the client. An empty one is a heartbeat.
type SubscriptionMessage struct {
	Sub   uint32            `json:",omitempty"` // from the request
	Body  json.RawMessage   `json:",omitempty"` // the route's latest response
	Stale bool              `json:",omitempty"` // no leader has confirmed Body
	Lines []json.RawMessage `json:",omitempty"` // the next lines of a stream
	End   bool              `json:",omitempty"` // the stream is complete
	Error *api.Error        `json:",omitempty"`

	gzipped []byte // a body that follows the JSON in a binary message
}

// socket serves one client. It has no send queue: subscriptions take turns writing, so a slow client slows down its own
// subscriptions instead of using memory.
type socket struct {
	hub         *Hub
	conn        *httpio.WebSocket
	caller      api.Caller
	permissions *api.Permissions
	writing     chan struct{} // semaphore that serializes writes
	workers     errgroup.Group

	subscriptions map[uint32]subscription // only used by the reader goroutine
}

type subscription struct {
	ctx    context.Context // done once the subscription has ended
	cancel context.CancelFunc
}

func newSocket(h *Hub, conn *httpio.WebSocket, caller api.Caller, p *api.Permissions) *socket {
	s := &socket{hub: h, conn: conn, caller: caller, permissions: p, writing: make(chan struct{}, 1),
		subscriptions: map[uint32]subscription{}}
	// Canceled subscriptions take a moment to stop. The limit keeps a client from accumulating them.
	s.workers.SetLimit(2 * maxSubscriptions)
	conn.SetReadLimit(maxRequestSize)
	return s
}

// serve handles requests until the client disconnects or violates the protocol, or ctx is done.
func (s *socket) serve(ctx context.Context) {
	ctx, cancel := context.WithCancelCause(ctx)
	s.send(ctx, SubscriptionMessage{})
	s.workers.Go(func() error {
		for signal.Pause(ctx, heartbeatInterval) {
			s.send(ctx, SubscriptionMessage{})
		}
		s.conn.Fail(closeReason(ctx)) // This also ends the loop below.
		return nil
	})
	for ctx.Err() == nil {
		var r SubscriptionRequest
		err := s.conn.ReadJSON(context.Background(), &r)
		if err == nil && r.Sub == 0 {
			err = api.Errorf(api.CodeInvalid, `invalid message: "Sub" must be a positive number`)
		}
		if err != nil {
			cancel(err)
			break
		}
		s.handle(ctx, r)
	}
	cancel(nil)
	s.workers.Wait()
}

func closeReason(ctx context.Context) error {
	if cause := context.Cause(ctx); cause != context.Canceled {
		return cause
	}
	return api.Errorf(api.CodeUnavailable, "the server is shutting down")
}

func (s *socket) handle(ctx context.Context, r SubscriptionRequest) {
	for id, sub := range s.subscriptions {
		if id == r.Sub || sub.ctx.Err() != nil {
			sub.cancel()
			delete(s.subscriptions, id)
		}
	}
	if r.Path == "" {
		return
	}
	target, err := s.hub.watchable().Parse(r.Path)
	if err == nil && len(s.subscriptions) >= maxSubscriptions {
		err = api.Errorf(api.CodeBusy, "a socket can have at most %d subscriptions", maxSubscriptions)
	}
	if err == nil {
		err = s.hub.admitSubscription(s.caller)
	}
	if err != nil {
		s.send(ctx, SubscriptionMessage{Sub: r.Sub, Error: asError(err)})
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	s.subscriptions[r.Sub] = subscription{ctx, cancel}
	s.workers.Go(func() error {
		defer s.hub.subscriptions.Release(s.caller.Subject, 1)
		defer cancel()
		if r.Stream {
			s.stream(ctx, r.Sub, target)
		} else {
			s.follow(ctx, r.Sub, target)
		}
		return nil
	})
}

// follow sends a feed's latest result whenever it changes. A slow client skips intermediate results.
func (s *socket) follow(ctx context.Context, id uint32, target *url.URL) {
	key := feedKey{s.caller, s.permissions.Key(), target.RequestURI()}
	f := s.hub.join(key, target)
	defer s.hub.leave(key)
	var sent *result
	for {
		changed := f.changed.Wait()
		if latest := f.latest.Load(); latest != sent {
			s.send(ctx, latest.message(id))
			sent = latest
		}
		if !signal.Wait(ctx, changed, time.Time{}) {
			return
		}
	}
}

// send writes m, unless ctx is done first. If the write fails, it closes the connection, which causes serve to return.
func (s *socket) send(ctx context.Context, m SubscriptionMessage) {
	select {
	case s.writing <- struct{}{}:
		defer func() { <-s.writing }()
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return
	}
	if err := s.write(m); err != nil {
		s.conn.CloseNow()
	}
}

// frameSize is how many bytes a client must accept within writeTimeout.
const frameSize = 32 << 10

func (s *socket) write(m SubscriptionMessage) error {
	encoded, err := json.Marshal(m)
	if err != nil {
		return err
	}
	ctx, cancel := stall.WithTimeout(context.Background(), writeTimeout, context.DeadlineExceeded)
	defer cancel()
	kind := websocket.MessageText
	if m.gzipped != nil {
		kind = websocket.MessageBinary
		encoded = append(encoded, '\n')
	} else if len(encoded) <= frameSize {
		return s.conn.Write(ctx, kind, encoded)
	}
	w, err := s.conn.Writer(ctx, kind)
	if err != nil {
		return err
	}
	for _, part := range [][]byte{encoded, m.gzipped} {
		for frame := range slices.Chunk(part, frameSize) {
			if _, err := w.Write(frame); err != nil {
				return err
			}
			stall.Progress(ctx)
		}
	}
	return w.Close()
}

func asError(err error) *api.Error {
	if err == nil {
		return nil
	}
	return &api.Error{Code: api.CodeOf(err), Message: err.Error()}
}

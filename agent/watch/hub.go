// Package watch serves GET /v1/watch, the WebSocket that carries all live data for one tab of the web UI. Blocking
// queries are not sufficient, because a browser shares a limit of six connections per server across all tabs. The
// protocol is described in website/docs/reference/api.md.
//
// The package knows nothing about jobs, nodes or roles. Each subscription is an ordinary GET request to the server's
// own handler, which authorizes it and forwards it to the leader.
//
// Each socket has a reader goroutine, a heartbeat goroutine and one goroutine per subscription. Identical read
// subscriptions share a feed, whose goroutine stops when the last subscriber leaves.
package watch

import (
	"context"
	"net/http"
	"net/url"
	"sync"

	"cube/agent/httpapi"
	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/lib/share"
	"cube/internal/lib/sysmem"
)

const (
	maxSockets          = 1024 // A socket with a few subscriptions takes about 100 kB.
	maxSocketsPerCaller = 256
	// memoryPerSocket is the machine's memory for each socket that the hub allows.
	memoryPerSocket = 2 << 20
	// memoryPerSubscription is the same for a subscription, which takes up to 50 kB with its feed and its request.
	memoryPerSubscription = 2 << 20
	// memoryPerBodyByte is the machine's memory for each byte of compressed bodies. A page needs less than 200 kB.
	memoryPerBodyByte = 64
)

// Leadership tells the hub whether a leader is available for consistent reads.
type Leadership interface {
	LeaderInfo() (leader api.Leader, self, known bool)
	LeaderChanged() <-chan struct{} // closed when the result of LeaderInfo may have changed
}

// Hub is the handler for httpapi.RouteWatch. It must be wrapped in httpapi.Guard.
type Hub struct {
	routes        http.Handler
	leadership    Leadership
	watchable     func() httpapi.WatchableRoutes
	memory        int64      // the machine's
	sockets       share.Pool // by subject
	subscriptions share.Pool // by subject
	bodyBytes     share.Pool // by subject
	bodies        bodyStore

	mu    sync.Mutex // guards feeds and their subscriber counts
	feeds map[feedKey]*feed
}

// feedKey identifies subscriptions that can share a feed. A feed makes its requests as the caller, so it is only shared
// by tabs that use the same token. Across feeds, the server still coalesces reads and bodyStore deduplicates the
// results.
type feedKey struct {
	caller      api.Caller
	permissions string // a new socket must not receive a body that was read before a role was revoked
	target      string
}

// New returns a hub that sends requests to the given handler. Each request's context carries an api.Caller.
func New(routes http.Handler, l Leadership) *Hub {
	return &Hub{routes: routes, leadership: l, watchable: sync.OnceValue(httpapi.NewWatchableRoutes),
		memory: sysmem.Limit(), feeds: map[feedKey]*feed{}}
}

func (h *Hub) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	conn, err := httpio.WebSocketFrom(r)
	if err != nil {
		httpio.WriteError(w, err)
		return
	}
	caller, _ := api.CallerFrom(r.Context())
	sockets := min(maxSockets, h.memory/memoryPerSocket)
	if !h.sockets.Take(caller.Subject, 1, share.Fixed(min(maxSocketsPerCaller, sockets/2), sockets)) {
		httpio.WriteError(w, api.Errorf(api.CodeBusy,
			"too many browser tabs are connected to this server: close some tabs, or use another server"))
		return
	}
	defer h.sockets.Release(caller.Subject, 1)
	newSocket(h, conn, caller, api.PermissionsFrom(r.Context())).serve(r.Context())
}

// admitSubscription counts a subscription, or returns CodeBusy. The caller must release it from h.subscriptions.
func (h *Hub) admitSubscription(caller api.Caller) error {
	if !h.subscriptions.Take(caller.Subject, 1, share.Soft(h.memory/memoryPerSubscription)) {
		return api.Errorf(api.CodeBusy, "this server has too many subscriptions: close some tabs")
	}
	return nil
}

// join returns the feed for k and starts it if necessary. The caller must call leave.
func (h *Hub) join(k feedKey, target *url.URL) *feed {
	h.mu.Lock()
	defer h.mu.Unlock()
	f := h.feeds[k]
	if f == nil {
		// The feed may outlive the socket that started it, so it has its own context.
		ctx, cancel := context.WithCancel(context.Background())
		f = &feed{hub: h, caller: k.caller, target: target, cancel: cancel}
		f.running.Go(func() { f.run(ctx) })
		h.feeds[k] = f
	}
	f.subscribers++
	return f
}

// leave ends a subscription. If it was the last one, leave stops the feed and waits for the feed to exit.
func (h *Hub) leave(k feedKey) {
	h.mu.Lock()
	f := h.feeds[k]
	f.subscribers--
	last := f.subscribers == 0
	if last {
		delete(h.feeds, k)
	}
	h.mu.Unlock()
	if last {
		f.cancel()
		f.running.Wait()
	}
}

package web

import (
	"net/http"
	"sync"
	"time"

	"cube/internal/protocol/history"
	"cube/internal/protocol/rpc"
)

// traffic counts the responses of each route for the charts. The map stays small: new routes only arrive while an agent
// is running, and that agent also empties the map.
type traffic struct {
	mu      sync.Mutex
	since   time.Time
	byRoute map[rpc.SeriesKey]*rpc.Traffic
}

// countResponse must be called when the response begins, so that downloads and WebSockets don't look slow.
func (x *exchange) countResponse(status int) {
	if x.route == nil || x.route.ui || x.route.Service == "" {
		return
	}
	key := rpc.SeriesKey{Service: x.route.Service, Route: x.route.Pattern()}
	took := time.Since(x.started)
	x.recordOutcome(key.Route, status, x.started.Add(took))
	// A request doesn't count as failed if the client has left.
	failed := status >= http.StatusInternalServerError && x.in.Context().Err() == nil
	// Scanners try thousands of paths that don't exist.
	if x.route.paths != nil && status != http.StatusNotFound {
		path := rpc.PathKey{Method: x.in.Method, Host: x.route.Host, Path: x.in.URL.Path}
		x.route.paths.Add(x.started.Add(took), path, took, failed)
	}
	bucket := history.Bucket(took)
	t := &x.proxy.traffic
	t.mu.Lock()
	defer t.mu.Unlock()
	counts := t.byRoute[key]
	if counts == nil {
		counts = &rpc.Traffic{}
		t.byRoute[key] = counts
	}
	counts.Latency[bucket]++
	if failed {
		counts.Errors++
	}
}

// TakeTraffic returns the responses since the previous call. The machine's series says how long ago that was.
func (p *Proxy) TakeTraffic() []rpc.Series {
	t := &p.traffic
	t.mu.Lock()
	defer t.mu.Unlock()
	all := []rpc.Series{{Points: []rpc.Point{{EdgeSeconds: float32(time.Since(t.since).Seconds())}}}}
	for key, counts := range t.byRoute {
		all = append(all, rpc.Series{SeriesKey: key, Points: []rpc.Point{{Traffic: counts}}})
	}
	t.reset()
	return all
}

func (t *traffic) reset() {
	t.since = time.Now()
	t.byRoute = map[rpc.SeriesKey]*rpc.Traffic{}
}

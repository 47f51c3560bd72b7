package web

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/internal/protocol/rpc"
)

const (
	maxLoggedRequests  = 100_000 // in all logs
	loggedRequestBytes = 350     // or twice that if all texts have their full length
	statusClientLeft   = 499     // as in nginx
)

// accessLog holds the latest requests to a site. It is kept in memory, because traffic must not wait for a disk.
type accessLog struct {
	mu       sync.Mutex
	limit    int
	requests []api.LoggedRequest // oldest first
}

// attachLogs gives the routes their logs, and takes over the earlier ones. Each namespace gets the same room.
func (index *routeIndex) attachLogs(routes []*route, earlier map[site]*accessLog, room int) {
	sites := map[api.Root]int{} // by namespace
	for _, r := range routes {
		if !r.AccessLog {
			continue
		}
		key := site{r.Job, r.Host}
		if index.logs[key] == nil {
			index.logs[key] = cmp.Or(earlier[key], &accessLog{})
			sites[api.RootNamespaceOf(r.Job)]++
		}
		r.log = index.logs[key]
	}
	for key, log := range index.logs {
		perNamespace := room / len(sites)
		perSite := perNamespace / sites[api.RootNamespaceOf(key.job)]
		log.resize(min(api.MaxAccessLog, perSite))
	}
}

func (l *accessLog) resize(limit int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.limit = limit
	if excess := len(l.requests) - limit; excess > 0 {
		l.requests = slices.Clone(l.requests[excess:])
	}
}

func (l *accessLog) add(r api.LoggedRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.Time = time.Now().UTC()
	if n := len(l.requests); n > 0 && !r.Time.After(l.requests[n-1].Time) {
		r.Time = l.requests[n-1].Time.Add(1) // Readers use the time as their position.
	}
	l.requests = append(l.requests, r)
	l.requests = l.requests[max(0, len(l.requests)-l.limit):]
}

// AccessLog returns the requests that the query selects.
func (p *Proxy) AccessLog(q *rpc.AccessLogQuery) []api.LoggedRequest {
	l := p.currentRoutes().logs[site{q.Job, q.Host}]
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	first := len(l.requests)
	for first > 0 && len(l.requests)-first < q.Tail && l.requests[first-1].Time.After(q.After) {
		first--
	}
	return slices.Clone(l.requests[first:])
}

// startLogging watches the response. The returned function adds the request to the route's log.
func (x *exchange) startLogging(host string) (finish func()) {
	// Status 101 is the default, because it goes straight to the hijacked connection. All others pass WriteHeader.
	w := &loggedResponse{ResponseWriter: x.w, request: x.in, status: http.StatusSwitchingProtocols}
	x.w = w
	log, began := x.route.log, time.Now()
	// A substring would keep the whole request line in memory.
	short := func(text string, n int) string { return strings.Clone(brief.Text(text, n)) }
	return func() {
		log.add(api.LoggedRequest{Client: x.clientAddress().String(), Method: short(x.in.Method, 16),
			Host: short(host, 100), Path: short(sentPath(x.in.URL), 256), UserAgent: short(x.in.UserAgent(), 160),
			Status: w.status, Bytes: w.bytes, Duration: time.Since(began)})
	}
}

type loggedResponse struct {
	http.ResponseWriter
	request *http.Request
	status  int
	bytes   int64
}

func (w *loggedResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *loggedResponse) WriteHeader(status int) {
	w.status = status
	if status >= http.StatusInternalServerError && w.request.Context().Err() != nil {
		w.status = statusClientLeft
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *loggedResponse) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p)
	w.bytes += int64(n)
	return n, err
}

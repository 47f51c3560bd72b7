package agent

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-chi/chi/v5"

	"cube/api/rest"
)

// requestMetrics counts the API requests that users send to this server. A forwarded request is only counted by the
// server that first received it. The zero value is ready to use, and is safe for concurrent use.
type requestMetrics struct {
	once   sync.Once
	routes *chi.Mux // only used to find patterns

	mu      sync.Mutex // guards byRoute
	byRoute map[string]*routeCounts
}

type routeCounts struct {
	byStatus map[int]uint64
	buckets  [6]uint64 // cumulative; see durationBounds
	timed    uint64
	total    time.Duration
}

// durationBounds returns the upper bounds of the histogram's buckets, in seconds.
func durationBounds() [6]float64 { return [...]float64{0.005, 0.025, 0.1, 0.5, 2.5, 10} }

// route returns the method and path pattern of r's route. All unknown routes share one name, so that callers can't
// create an unbounded number of series.
func (m *requestMetrics) route(r *http.Request) string {
	m.once.Do(func() {
		m.routes = chi.NewRouter()
		for _, route := range rest.Routes() {
			method, path, _ := strings.Cut(route.Pattern, " ")
			m.routes.Method(method, path, http.NotFoundHandler())
		}
	})
	if pattern := m.routes.Find(chi.NewRouteContext(), r.Method, cmp.Or(r.URL.RawPath, r.URL.Path)); pattern != "" {
		return r.Method + " " + pattern
	}
	return "other"
}

// count records each request when its response begins, so that streams are counted immediately and don't skew the
// latency.
func (m *requestMetrics) count(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		start, route := time.Now(), m.route(r)
		upgrade := r.Header.Get("Upgrade") != ""
		timed := !upgrade && !r.URL.Query().Has("index") // Blocking queries are slow by design.
		recorder := &statusRecorder{ResponseWriter: w, record: func(status int) {
			m.record(route, status, timed, time.Since(start))
		}}
		next.ServeHTTP(recorder, r)
		if upgrade { // A handler that takes over the connection writes the status itself.
			recorder.begin(http.StatusSwitchingProtocols)
		}
		recorder.begin(http.StatusOK)
	})
}

func (m *requestMetrics) record(route string, status int, timed bool, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.byRoute == nil {
		m.byRoute = map[string]*routeCounts{}
	}
	c := m.byRoute[route]
	if c == nil {
		c = &routeCounts{byStatus: map[int]uint64{}}
		m.byRoute[route] = c
	}
	c.byStatus[status]++
	if !timed {
		return
	}
	c.timed++
	c.total += took
	for i, bound := range durationBounds() {
		if took.Seconds() <= bound {
			c.buckets[i]++
		}
	}
}

func (m *requestMetrics) write(p *prometheus) {
	const duration = "cube_http_request_duration_seconds"
	var requests, buckets, sums, counts []sample
	m.mu.Lock()
	for _, route := range slices.Sorted(maps.Keys(m.byRoute)) {
		c := m.byRoute[route]
		for _, status := range slices.Sorted(maps.Keys(c.byStatus)) {
			requests = append(requests,
				sample{labels("route", route, "code", strconv.Itoa(status)), float64(c.byStatus[status])})
		}
		for i, bound := range durationBounds() {
			buckets = append(buckets, sample{labels("route", route, "le", formatValue(bound)), float64(c.buckets[i])})
		}
		buckets = append(buckets, sample{labels("route", route, "le", "+Inf"), float64(c.timed)})
		sums = append(sums, sample{labels("route", route), c.total.Seconds()})
		counts = append(counts, sample{labels("route", route), float64(c.timed)})
	}
	m.mu.Unlock()
	if len(requests) == 0 {
		return
	}
	p.family("cube_http_requests_total", "Number of API requests.", "counter", requests...)
	p.header(duration, "Time to first byte of API responses, excluding blocking queries.", "histogram")
	p.samples(duration+"_bucket", buckets)
	p.samples(duration+"_sum", sums)
	p.samples(duration+"_count", counts)
}

// statusRecorder calls record once, with the status of the response.
type statusRecorder struct {
	http.ResponseWriter
	record func(status int)
	begun  bool
}

func (w *statusRecorder) begin(status int) {
	if !w.begun {
		w.begun = true
		w.record(status)
	}
}

func (w *statusRecorder) WriteHeader(status int) {
	w.begin(status)
	w.ResponseWriter.WriteHeader(status)
}

func (w *statusRecorder) Write(b []byte) (int, error) {
	w.begin(http.StatusOK)
	return w.ResponseWriter.Write(b)
}

// FlushError is called by http.ResponseController. Flushing sends the header.
func (w *statusRecorder) FlushError() error {
	w.begin(http.StatusOK)
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap lets http.ResponseController access the connection.
func (w *statusRecorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }

package metrics

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"
	"github.com/prometheus/client_golang/prometheus"

	"cube/agent/httpapi"
)

// requestMetrics counts the API requests that users send to this server. A forwarded request is only counted by the
// server that first received it. It is safe for concurrent use.
type requestMetrics struct {
	routes   *chi.Mux // only used to find patterns
	total    *prometheus.CounterVec
	duration *prometheus.HistogramVec
}

func newRequestMetrics() *requestMetrics {
	m := &requestMetrics{
		routes: chi.NewRouter(),
		total: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "cube_http_requests_total",
			Help: "Number of API requests.",
		}, []string{"route", "code"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "cube_http_request_duration_seconds",
			Help:    "Time to first byte of API responses, excluding blocking queries.",
			Buckets: []float64{0.005, 0.025, 0.1, 0.5, 2.5, 10},
		}, []string{"route"}),
	}
	for _, route := range httpapi.Routes() {
		method, path, _ := strings.Cut(route.Pattern, " ")
		m.routes.Method(method, path, http.NotFoundHandler())
	}
	return m
}

// route returns the method and path pattern of r's route. All unknown routes share one name, so that callers can't
// create an unbounded number of series.
func (m *requestMetrics) route(r *http.Request) string {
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
			m.total.WithLabelValues(route, strconv.Itoa(status)).Inc()
			if timed {
				m.duration.WithLabelValues(route).Observe(time.Since(start).Seconds())
			}
		}}
		next.ServeHTTP(recorder, r)
		if upgrade { // A handler that takes over the connection writes the status itself.
			recorder.begin(http.StatusSwitchingProtocols)
		}
		recorder.begin(http.StatusOK)
	})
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

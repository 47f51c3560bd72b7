package metrics

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/lib/version"
)

// metricsSource adds a group of metrics to a scrape, limited to what the caller in ctx can see.
type metricsSource func(ctx context.Context, s *scrape) error

// serveMetrics responds in the format and with the compression that r asks for. If a source fails, the whole scrape
// fails, because Prometheus would assume that the missing series had been removed.
func (e *Exporter) serveMetrics(w http.ResponseWriter, r *http.Request, sources ...metricsSource) {
	families, err := e.gatherMetrics(r.Context(), sources)
	if err != nil {
		httpio.WriteError(w, fmt.Errorf("failed to collect metrics: %w", err))
		return
	}
	gathered := prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return families, nil })
	w.Header().Set("X-Content-Type-Options", "nosniff")
	promhttp.HandlerFor(gathered, promhttp.HandlerOpts{EnableOpenMetrics: true}).ServeHTTP(w, r)
}

func (e *Exporter) gatherMetrics(ctx context.Context, sources []metricsSource) ([]*dto.MetricFamily, error) {
	s := &scrape{}
	s.gauges("cube_build_info", "A constant 1, labeled with the Cube version.").
		add(1, labels("version", version.Number))
	// The benchmarks report the live heap and the CPU time of garbage collection, which the default set lacks.
	extra := collectors.GoRuntimeMetricsRule{
		Matcher: regexp.MustCompile(`^/gc/heap/live:bytes$|^/cpu/classes/gc/total:cpu-seconds$`)}
	s.include(collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(extra)),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	s.include(e.timings.gossip...)
	for _, source := range sources {
		if err := source(ctx, s); err != nil {
			return nil, err
		}
	}
	return s.gather()
}

// scrape holds the metrics for one request. It is never reused, because callers see different series, and no series may
// outlive its job.
type scrape struct {
	collectors []prometheus.Collector
	// families holds the values that are computed during the scrape. They bypass the registry, whose checks and sorting
	// make the scrape of a large cluster three times slower.
	families []*dto.MetricFamily
}

// gather returns all metrics that have a series, sorted by name.
func (s *scrape) gather() ([]*dto.MetricFamily, error) {
	registry := prometheus.NewRegistry()
	for _, c := range s.collectors {
		if err := registry.Register(c); err != nil {
			return nil, err
		}
	}
	all, err := registry.Gather()
	all = slices.DeleteFunc(append(all, s.families...), func(f *dto.MetricFamily) bool { return len(f.Metric) == 0 })
	slices.SortFunc(all, func(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) })
	return all, err
}

func (s *scrape) include(c ...prometheus.Collector) { s.collectors = append(s.collectors, c...) }

func (s *scrape) gauge(name, help string, v float64) { s.gauges(name, help).add(v, nil) }

func (s *scrape) counter(name, help string, v float64) { s.counters(name, help).add(v, nil) }

func (s *scrape) gauges(name, help string) family { return s.family(name, help, dto.MetricType_GAUGE) }

func (s *scrape) counters(name, help string) family {
	return s.family(name, help, dto.MetricType_COUNTER)
}

func (s *scrape) family(name, help string, kind dto.MetricType) family {
	f := &dto.MetricFamily{Name: &name, Help: &help, Type: &kind}
	s.families = append(s.families, f)
	return family{f}
}

// family is a gauge or a counter with any number of series.
type family struct{ *dto.MetricFamily }

// add adds a series. Its labels must differ from those of the family's other series.
func (f family) add(v float64, labels []*dto.LabelPair) {
	m := &dto.Metric{Label: labels}
	if f.GetType() == dto.MetricType_COUNTER {
		m.Counter = &dto.Counter{Value: &v}
	} else {
		m.Gauge = &dto.Gauge{Value: &v}
	}
	f.Metric = append(f.Metric, m)
}

// labels takes alternating names and values. It replaces invalid UTF-8, for which Prometheus would reject the scrape.
func labels(pairs ...string) []*dto.LabelPair {
	out := make([]*dto.LabelPair, 0, len(pairs)/2)
	for pair := range slices.Chunk(pairs, 2) {
		out = append(out, &dto.LabelPair{Name: &pair[0], Value: new(strings.ToValidUTF8(pair[1], "?"))})
	}
	return out
}

// taskLabels returns a task's labels plus one extra label. It uses job_name because Prometheus reserves the job label.
// An empty job stands for the sum of all jobs over the limit. That series has no namespace, so it can't be confused
// with a job that is named "other".
func taskLabels(job, task, label, value string) []*dto.LabelPair {
	if job == "" {
		return labels("job_name", "other")
	}
	namespace, name := api.SplitName(job)
	return labels("namespace", namespace, "job_name", name, "task", task, label, value)
}

func cores(thousandths int64) float64 { return float64(thousandths) / 1000 }

func bytesOf(mib int64) float64 { return float64(mib) * (1 << 20) }

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

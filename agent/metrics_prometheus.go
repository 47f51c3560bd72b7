package agent

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/api/rest"
	"cube/internal/version"
)

// otherJobs is the label set for the series that aggregates all jobs over the limit. It has no namespace, so it can't
// be confused with a job that is named "other".
const otherJobs = `{job_name="other"}`

// collector writes a group of metrics for the caller in ctx.
type collector func(ctx context.Context, p *prometheus) error

// serveMetrics responds in the Prometheus text format. Values are collected on every request. If a collector fails, the
// whole scrape fails, because Prometheus would assume that the missing series had been removed.
func serveMetrics(ctx context.Context, w http.ResponseWriter, collectors ...collector) {
	var text bytes.Buffer
	p := &prometheus{&text}
	p.gauge("cube_build_info", "A constant 1, labeled with the Cube version.", labels("version", version.Number), 1)
	for _, collect := range collectors {
		if err := collect(ctx, p); err != nil {
			rest.WriteError(w, fmt.Errorf("failed to collect metrics: %w", err))
			return
		}
	}
	runtimeMetrics(p)
	setMetricsHeaders(w)
	text.WriteTo(w) // An error means that the scraper has disconnected.
}

func setMetricsHeaders(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
}

// prometheus writes metrics to w, which must not fail.
type prometheus struct{ w io.Writer }

// sample is the value of one series.
type sample struct {
	labels string // see the labels function
	value  float64
}

func (p *prometheus) gauge(name, help, labels string, v float64) {
	p.family(name, help, "gauge", sample{labels, v})
}

func (p *prometheus) counter(name, help string, v float64) {
	p.family(name, help, "counter", sample{"", v})
}

// gauges writes a series for each value of a label.
func (p *prometheus) gauges(name, help, label string, values map[string]float64) {
	var samples []sample
	for _, key := range slices.Sorted(maps.Keys(values)) {
		samples = append(samples, sample{labels(label, key), values[key]})
	}
	p.family(name, help, "gauge", samples...)
}

// family writes all of a metric's series. It writes nothing if there are none.
func (p *prometheus) family(name, help, kind string, samples ...sample) {
	if len(samples) > 0 {
		p.header(name, help, kind)
		p.samples(name, samples)
	}
}

func (p *prometheus) header(name, help, kind string) {
	fmt.Fprintf(p.w, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, kind)
}

func (p *prometheus) samples(name string, samples []sample) {
	for _, s := range samples {
		fmt.Fprintf(p.w, "%s%s %s\n", name, s.labels, formatValue(s.value))
	}
}

// labels formats alternating names and values. The text format only has three escape sequences, so we can't use %q.
func labels(pairs ...string) string {
	var parts []string
	for pair := range slices.Chunk(pairs, 2) {
		value := strings.ReplaceAll(strings.ToValidUTF8(pair[1], "?"), `\`, `\\`)
		value = strings.ReplaceAll(strings.ReplaceAll(value, `"`, `\"`), "\n", `\n`)
		parts = append(parts, pair[0]+`="`+value+`"`)
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// taskLabels formats a task's labels plus one extra label. It uses job_name because Prometheus reserves the job label.
func taskLabels(job, task, label, value string) string {
	namespace, name := api.SplitName(job)
	return labels("namespace", namespace, "job_name", name, "task", task, label, value)
}

func formatValue(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }

func cores(thousandths int64) float64 { return float64(thousandths) / 1000 }

func bytesOf(mib int64) float64 { return float64(mib) * (1 << 20) }

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

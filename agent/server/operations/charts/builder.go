package charts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/internal/protocol/history"
	"cube/internal/protocol/rpc"
)

// source is a node that is asked for its history.
type source struct {
	name           string
	usage, traffic bool // which kinds of series to accept from it
	silent         bool // it didn't answer
}

// builder merges the answers of nodes. It ignores the series that it doesn't expect, and points outside its range.
type builder struct {
	api.Charts
	usage     []*usageSeries
	routes    []*routeSeries
	hideKills bool // a machine's kills may be those of other namespaces

	missing, copied, full []string // node names
}

type usageSeries struct {
	key    rpc.SeriesKey
	task   string
	points map[int64]rpc.Point
}

type routeSeries struct {
	key    rpc.SeriesKey
	points map[int64]routeSum
}

type routeSum struct {
	rpc.Point
	requests, errors float32 // per second
}

func newBuilder(now time.Time, last time.Duration) *builder {
	step := history.Step(last)
	return &builder{Charts: api.Charts{From: now.Add(-last).Unix() / step * step, To: now.Unix() / step * step,
		Step: step}}
}

func (b *builder) expectUsage(key rpc.SeriesKey, task string) {
	b.usage = append(b.usage, &usageSeries{key, task, map[int64]rpc.Point{}})
}

func (b *builder) expectJob(job *api.Job) {
	for _, t := range job.Tasks {
		service := api.ServiceName(job.Name, t.Name)
		b.expectUsage(rpc.SeriesKey{Service: service}, t.Name)
		for i := range t.Parts {
			b.expectUsage(rpc.SeriesKey{Service: service, Part: t.Parts[i].Name}, t.Name)
		}
		for _, r := range t.Routes {
			if r.Redirect == "" {
				key := rpc.SeriesKey{Service: service, Route: r.Pattern()}
				b.routes = append(b.routes, &routeSeries{key, map[int64]routeSum{}})
			}
		}
	}
}

func (b *builder) note(format string, args ...any) {
	b.Notes = append(b.Notes, fmt.Sprintf(format, args...))
}

func (b *builder) limit(ids []string, noun string) []string {
	if len(ids) > maxNodes {
		b.note("These charts cover %d of %d %s.", maxNodes, len(ids), noun)
	}
	return ids[:min(len(ids), maxNodes)]
}

// add merges a node's history, which may be nil if the node is silent.
func (b *builder) add(from source, h *rpc.History) {
	noHistory := h == nil || len(h.Series) == 0
	switch {
	case from.silent && noHistory:
		b.missing = append(b.missing, from.name)
		return
	case from.silent:
		b.copied = append(b.copied, from.name)
	case h.Full:
		b.full = append(b.full, from.name)
	}
	series := map[rpc.SeriesKey][]rpc.Point{}
	for _, s := range h.Series {
		series[s.SeriesKey] = slices.DeleteFunc(s.Points, func(p rpc.Point) bool {
			return p.At < b.From || p.At > b.To || p.At%b.Step != 0
		})
	}
	if from.usage {
		for _, u := range b.usage {
			for _, p := range series[u.key] {
				history.Merge(&p, u.points[p.At])
				u.points[p.At] = p
			}
		}
	}
	if from.traffic {
		for _, r := range b.routes {
			r.add(series[rpc.SeriesKey{}], series[r.key], h.Full)
		}
	}
}

// add merges one edge's traffic. The points in machine say when the edge was counting. If the route has no point at
// such a time, it had no requests. That only holds if the history isn't full, because a full history drops series.
func (r *routeSeries) add(machine, route []rpc.Point, full bool) {
	traffic := map[int64]*rpc.Traffic{}
	for _, p := range route {
		traffic[p.At] = p.Traffic
	}
	for _, edge := range machine {
		t := traffic[edge.At]
		mayBeDropped := t == nil && full
		if edge.EdgeSeconds < 1 || mayBeDropped {
			continue
		}
		sum := r.points[edge.At]
		if t != nil {
			history.Merge(&sum.Point, rpc.Point{Traffic: t})
			sum.requests += float32(history.Requests(t)) / edge.EdgeSeconds
			sum.errors += float32(t.Errors) / edge.EdgeSeconds
		}
		r.points[edge.At] = sum
	}
}

func (b *builder) finish() *api.Charts {
	events := b.Marks
	for _, u := range b.usage {
		if u.key.Part == "" || len(u.points) > 0 {
			b.Usage = append(b.Usage, u.chart())
		}
		if !b.hideKills {
			b.markKills(u, events)
		}
	}
	for _, r := range b.routes {
		b.Routes = append(b.Routes, r.chart())
	}
	slices.SortStableFunc(b.Marks, func(x, y api.ChartMark) int { return cmp.Compare(x.At, y.At) })
	b.noteNodes("No answer from %s. What was measured there is missing.", b.missing)
	b.noteNodes("No answer from %s. The charts use the servers' copy, which may be incomplete.", b.copied)
	b.noteNodes("Some tasks and routes are not recorded on %s, because there are too many.", b.full)
	return &b.Charts
}

func (b *builder) noteNodes(format string, names []string) {
	const shown = 5
	slices.Sort(names)
	if len(names) > shown {
		b.note(format, fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown))
	} else if len(names) > 0 {
		b.note(format, strings.Join(names, ", "))
	}
}

func (u *usageSeries) chart() api.UsageChart {
	c := api.UsageChart{Task: u.task, Part: u.key.Part}
	for _, at := range slices.Sorted(maps.Keys(u.points)) {
		p := u.points[at]
		out := api.UsagePoint{At: at, CPUReserved: p.CPUReserved, MemoryPeak: p.MemoryPeak, MemoryLimit: p.MemoryLimit}
		if p.Samples >= 1 {
			cpu := p.CPU / p.Samples
			out.CPU = &cpu
			out.CPUPeak = &p.CPUPeak
			out.Memory = p.Memory / p.Samples
		}
		c.Points = append(c.Points, out)
	}
	return c
}

func (r *routeSeries) chart() api.RouteChart {
	c := api.RouteChart{Route: r.key.Route}
	for _, at := range slices.Sorted(maps.Keys(r.points)) {
		sum := r.points[at]
		out := api.RoutePoint{At: at, Requests: sum.requests, Errors: sum.errors}
		if t := sum.Traffic; t != nil {
			c.Requests += int64(history.Requests(t))
			c.Errors += int64(t.Errors)
			out.P50 = history.Percentile(t, 0.5)
			out.P95 = history.Percentile(t, 0.95)
			out.P99 = history.Percentile(t, 0.99)
		}
		c.Points = append(c.Points, out)
	}
	return c
}

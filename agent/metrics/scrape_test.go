package metrics

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cube/agent/server/operations/status"
)

func scrapeOf(e *Exporter, encoding string, sources ...metricsSource) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/v1/metrics", nil)
	r.Header.Set("Accept-Encoding", encoding)
	e.serveMetrics(w, r, sources...)
	return w
}

func wantSeries(t *testing.T, text string, series ...string) {
	t.Helper()
	for _, s := range series {
		if !strings.Contains(text, "\n"+s) {
			t.Errorf("%s is missing in\n%s", s, text)
		}
	}
}

func tasksOf(jobs ...*status.JobMetrics) metricsSource {
	return func(_ context.Context, s *scrape) error {
		taskMetrics(s, &status.ClusterMetrics{Jobs: jobs})
		return nil
	}
}

// TestRuntimeMetrics checks the names that the dashboard and the benchmarks use.
func TestRuntimeMetrics(t *testing.T) {
	wantSeries(t, scrapeOf(&Exporter{}, "").Body.String(), "go_goroutines ", "go_memstats_sys_bytes ",
		"go_gc_heap_live_bytes ", "go_cpu_classes_gc_total_cpu_seconds_total ", "go_gc_duration_seconds_sum ",
		"go_gc_duration_seconds_count ", "process_resident_memory_bytes ", "process_cpu_seconds_total ")
}

func TestMetricsLabels(t *testing.T) {
	w := scrapeOf(&Exporter{}, "", tasksOf(
		&status.JobMetrics{Name: "shop:other", Type: "batch", Tasks: []status.TaskMetrics{{Name: "\xff", Wanted: 1}}},
		&status.JobMetrics{Tasks: []status.TaskMetrics{{Wanted: 2}}}))
	wantSeries(t, w.Body.String(),
		`cube_task_instances_wanted{namespace="shop",job_name="other",task="?",type="batch"} 1`,
		`cube_task_instances_wanted{job_name="other"} 2`)
}

func TestFailingMetricsSourceFailsTheScrape(t *testing.T) {
	w := scrapeOf(&Exporter{}, "", func(context.Context, *scrape) error { return errors.New("no answer") })
	if w.Code == http.StatusOK || strings.Contains(w.Body.String(), "cube_build_info") {
		t.Errorf("got %d: %s", w.Code, w.Body)
	}
}

// BenchmarkScrape measures a leader's scrape. It reports at most 1,000 jobs and 5,000 tasks.
func BenchmarkScrape(b *testing.B) {
	var jobs []*status.JobMetrics
	for i := range 1000 {
		j := &status.JobMetrics{Name: fmt.Sprintf("shop:job-%d", i), Type: "service"}
		for k := range 5 {
			j.Tasks = append(j.Tasks, status.TaskMetrics{Name: fmt.Sprint("task", k), Wanted: 3, Healthy: 3})
		}
		jobs = append(jobs, j)
	}
	for _, count := range []int{1, len(jobs)} {
		for _, encoding := range []string{"identity", "gzip"} {
			b.Run(fmt.Sprintf("jobs=%d/%s", count, encoding), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					w := scrapeOf(&Exporter{}, encoding, tasksOf(jobs[:count]...))
					b.ReportMetric(float64(w.Body.Len()), "bytes")
				}
			})
		}
	}
}

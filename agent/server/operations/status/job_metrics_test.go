package status

import (
	"fmt"
	"testing"

	"cube/api"
)

func TestJobsBeyondTheLimitAreSummed(t *testing.T) {
	jobs := func(namespace string, count, tasks int) (out []*JobMetrics) {
		for i := range count {
			j := &JobMetrics{Name: fmt.Sprint(namespace, ":j", i)}
			for k := range tasks {
				j.add(TaskMetrics{Name: fmt.Sprint("t", k), Wanted: 3, Healthy: 2})
			}
			out = append(out, j)
		}
		return out
	}
	owner := &api.Permissions{Owner: true}
	shop := &api.Permissions{Grants: []api.Grant{{Role: api.RoleViewer, Namespace: "shop"}}}
	mixed := append(jobs("big", maxMetricJobs, 1), jobs("shop", 5, 2)...)
	for _, c := range []struct {
		name            string
		p               *api.Permissions
		jobs            []*JobMetrics
		entries, summed int
		last            string
	}{
		{"the last jobs are summed", owner, mixed, maxMetricJobs + 1, 5, " [{ 30 20}]"},
		{"many tasks", owner, jobs("big", 21, 250), 21, 1, " [{ 750 500}]"},
		{"other namespaces don't count", shop, mixed, 5, 0, "shop:j4 [{t0 3 2} {t1 3 2}]"},
	} {
		out, summed := limitJobs(c.p, c.jobs)
		last := out[len(out)-1]
		if got := fmt.Sprint(last.Name, " ", last.Tasks); len(out) != c.entries || summed != c.summed || got != c.last {
			t.Errorf("%s: got %d entries, %d summed jobs and the last entry %q", c.name, len(out), summed, got)
		}
	}
}

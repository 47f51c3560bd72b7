package cubetest

import (
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

func (c *Cluster) jobCharts(job string) *api.Charts {
	c.t.Helper()
	charts, err := c.Up().JobCharts(c.t.Context(), job, time.Hour)
	if err != nil || len(charts.Usage[0].Points) < 3 {
		c.t.Fatalf("got %+v, %v", charts, err)
	}
	return charts
}

func TestChartsOutliveTheAgentTheNodeAndTheLeader(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 1)
		c.NodesReady(1, time.Minute)
		c.Submit(fakeTask("web", "count = 2", "config {\n use_cpu = 250\n use_memory = 40\n}"))
		time.Sleep(time.Minute)
		first := c.jobCharts("web").Usage[0].Points[1]
		if *first.CPU != 250 || first.Memory != 40 || first.MemoryLimit != api.DefaultMemoryMax {
			t.Errorf("got %+v with CPU %v", first, *first.CPU)
		}

		node := c.Clients[0]
		if err := node.Stop(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		node.Start()
		time.Sleep(time.Minute)
		charts := c.jobCharts("web")
		points := charts.Usage[0].Points
		if points[1].At != first.At || len(points) > 13 || charts.Notes != nil {
			t.Errorf("after a restart: got %+v, want the old points and a gap", charts)
		}

		node.Crash()
		c.Leader().Crash()
		time.Sleep(time.Minute)
		charts = c.jobCharts("web")
		if got := charts.Usage[0].Points; got[1].At != first.At || len(got) < len(points)-2 ||
			!strings.Contains(strings.Join(charts.Notes, ""), "No answer from "+node.Name) {
			t.Errorf("without the node: got %+v", charts)
		}
	})
}

func TestChartsMarkEveryKill(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 1)
		c.NodesReady(1, time.Minute)
		c.Submit(fakeTask("web", "config {\n run_for = \"1m\"\n oom = true\n}"))
		time.Sleep(175 * time.Second)
		var kinds []string
		for _, m := range c.jobCharts("web").Marks {
			kinds = append(kinds, m.Kind)
		}
		if got := strings.Join(kinds, " "); got != "deployment kill kill" {
			t.Errorf("got marks %q", got)
		}
	})
}

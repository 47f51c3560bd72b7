package fsm

import (
	"errors"
	"fmt"
	"testing"

	"cube/api"
)

func jobOnHost(name string) *api.Job {
	j := testJob(name, api.JobService, 1)
	j.Tasks[0].Metadata = true
	return j
}

func TestHostAccessLastsWhileAnInstanceMayRun(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	for _, name := range []string{"web", "ops:a", "ops:b", "ops-2:a"} {
		c.register(jobOnHost(name))
	}
	c.run("web", 1, "n1")
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	for i := range keptVersions + 1 {
		for _, name := range []string{"web", "ops:a", "ops-2:a"} {
			j := testJob(name, api.JobService, 1)
			j.Meta = map[string]string{"n": fmt.Sprint(i)}
			c.register(j)
		}
	}
	equals(t, "marked", c.m.Snapshot().HostNamespaces(), []string{"default", "ops"})
	equals(t, "restored", restored(t, c.m.Snapshot()).Snapshot().HostNamespaces(), []string{"default", "ops"})
	equals(t, "jobs", c.m.Snapshot().Namespace("ops").HostJobs, []string{"ops:b"})
}

func TestHostAccessMakesEarlierVerdictsStale(t *testing.T) {
	c := newCluster(t)
	late := &Command{Body: &RegisterJobs{Jobs: []*api.Job{testJob("web", api.JobService, 1)}}}
	var err error
	late.Verdict, err = c.m.Judge(late, Clearance{})
	if err != nil {
		t.Fatal(err)
	}
	c.register(jobOnHost("agent"))
	if err := c.append(late).Err; !errors.Is(err, ErrStaleVerdict) {
		t.Errorf("got %v, want a stale verdict", err)
	}
}

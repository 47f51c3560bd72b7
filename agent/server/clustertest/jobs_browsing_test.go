package clustertest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"cube/agent/server/workloads/jobs"
	"cube/api"
	"cube/api/reason"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/cubetest"
)

// getAs reads a route over HTTP and decodes the response.
func getAs[T any](u cubetest.User, path string) (v T) {
	u.T.Helper()
	if err := json.Unmarshal([]byte(u.Expect(200, "", "GET "+path, "")), &v); err != nil {
		u.T.Fatal(err)
	}
	return v
}

// startHealthy submits a job and reports the instances that fit as healthy, except for those with the given slots,
// which run out of memory.
func startHealthy(w cubetest.Tenants, j *api.Job, crashing ...uint32) {
	w.T.Helper()
	w.Register(j)
	time.Sleep(time.Second)
	r := &rpc.Report{Node: w.Node.Row.ID, Incarnation: w.Node.Row.Incarnation}
	for row := range w.Snapshot().JobRows(j.Name) {
		s := model.AllocationStatus{ID: row.ID, Seq: row.Seq + 1, Phase: api.PhaseRunning, Health: api.HealthHealthy}
		if slices.Contains(crashing, row.Slot) {
			s = model.AllocationStatus{ID: row.ID, Seq: row.Seq + 1, Phase: api.PhasePreparing, Restarts: 2,
				Failure: model.FailureOOM, Message: reason.FromText("out of memory")}
		}
		r.Statuses = append(r.Statuses, s)
	}
	if _, err := w.Dispatcher.Report(w.T.Context(), r); err != nil {
		w.T.Fatal(err)
	}
	time.Sleep(time.Second)
}

func TestJobSummaries(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		startHealthy(w, cubetest.TenantJob("shop:web", 3, "shop-data"))
		startHealthy(w, cubetest.TenantJob("shop:api", 1))
		startHealthy(w, cubetest.TenantJob("shop:worker", 2), 1)
		nightly := cubetest.TenantJob("shop:nightly", 0)
		nightly.Type, nightly.Periodic = api.JobBatch, &api.Periodic{Crons: []string{"0 3 * * *"}}
		w.Register(nightly)
		for range 3 {
			time.Sleep(time.Minute)
			w.As("root").Expect(200, "", "POST /v1/jobs/shop:nightly/dispatch", "{}")
		}
		time.Sleep(time.Second)
		u := w.Granted("eve", api.RoleViewer, "shop")
		for query, want := range map[string]string{
			"":                  "4: worker api web nightly",
			"sort=name":         "4: api nightly web worker",
			"sort=submitted":    "4: nightly worker api web",
			"limit=2&offset=1":  "4: api web",
			"offset=9":          "4:",
			"status=problems":   "1: worker",
			"status=waiting":    "1: nightly",
			"search=W":          "2: worker web",
			"parent=hidden:web": "0:",
			"namespace=hidden":  "0:",
			"namespace=shop":    "4: worker api web nightly",
		} {
			page := getAs[api.JobPage](u, "/v1/job-summaries?"+query)
			got := fmt.Sprint(page.Total, ":")
			for _, j := range page.Jobs {
				got += " " + api.ShortName(j.Name)
			}
			if got != want {
				t.Errorf("?%s: got %q, want %q", query, got, want)
			}
		}
		page := getAs[api.JobPage](u, "/v1/job-summaries")
		if diff := cmp.Diff(map[string]int{"degraded": 1, "running": 2, "waiting": 1}, page.Statuses); diff != "" {
			t.Error(diff)
		}
		if diff := cmp.Diff([]string{"shop"}, page.Namespaces); diff != "" {
			t.Error(diff)
		}
		if problem := page.Jobs[0].Problem; problem == nil || !strings.Contains(problem.Reason, "out of memory") {
			t.Errorf("the problem is %+v", problem)
		}
		runs := getAs[api.JobPage](u, "/v1/job-summaries?parent=shop:nightly&sort=submitted")
		if j := page.Jobs[3]; runs.Total != 3 || j.LastRun.Name != runs.Jobs[0].Name || j.NextRun.Hour() != 3 {
			t.Errorf("got %+v with the runs %+v", j, runs)
		}
		for _, query := range []string{"status=fine", "sort=size", "limit=-1", "limit=10001", "offset=x"} {
			u.Expect(400, strings.Split(query, "=")[0]+" must be", "GET /v1/job-summaries?"+query, "")
		}
	})
}

func TestJobInstances(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		j := cubetest.Job("web", 5)
		j.Tasks[0].Resources.Memory = 1000 // The node has room for three.
		startHealthy(w, j, 1)
		u := w.As("root")
		for query, want := range map[string]string{
			"":                 "5: 1 failing, 3 unplaced, 4 unplaced, 0 running, 2 running,",
			"sort=name":        "5: 0 running, 1 failing, 2 running, 3 unplaced, 4 unplaced,",
			"limit=2&offset=2": "5: 4 unplaced, 0 running,",
			"state=running":    "2: 0 running, 2 running,",
			"node=node-":       "3: 1 failing, 0 running, 2 running,",
			"node=other":       "0:",
			"instance=0":       "1: 0 running,",
			"task=db":          "0:",
		} {
			page := getAs[api.InstancePage](u, "/v1/jobs/web/instances?"+query)
			got := fmt.Sprint(page.Total, ":")
			for _, i := range page.Instances {
				got += fmt.Sprintf(" %d %s,", i.Slot, i.State)
			}
			if got != want {
				t.Errorf("?%s: got %q, want %q", query, got, want)
			}
		}
		u.Expect(400, "state must be one of", "GET /v1/jobs/web/instances?state=fine", "")
		u.Expect(400, "instance must be", "GET /v1/jobs/web/instances?instance=-1", "")
		u.Expect(404, "not found", "GET /v1/jobs/nothing/overview", "")

		task := getAs[api.JobOverview](u, "/v1/jobs/web/overview").Tasks[0]
		want := map[api.InstanceState]int{api.StateRunning: 2, api.StateFailing: 1, api.StateUnplaced: 2}
		if !cmp.Equal(task.States, want) || len(task.Slots) != 5 || task.Slots[1].State != api.StateFailing {
			t.Errorf("got task %+v", task)
		}

		old := getAs[api.InstancePage](u, "/v1/jobs/shop:web/instances?instance=2").Instances[0]
		u.Expect(200, "", "POST /v1/allocations/"+old.ID+"/stop", "{}")
		time.Sleep(time.Second)
		lanes := getAs[api.LanePage](u, "/v1/jobs/shop:web/lanes?sort=name")
		if l := lanes.Lanes[2].Instances; lanes.Total != 3 || l[0].ID != old.ID || l[0].Node != "node-1" {
			t.Errorf("got lanes %+v", lanes)
		}
	})
}

func TestResponsesStaySmallForLargeJobs(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		j := cubetest.Job("web", api.MaxTaskInstances)
		j.Tasks[0].Resources = api.Resources{CPU: 10, Memory: 8}
		startHealthy(w, j)
		u := w.As("root")
		for _, route := range []string{"overview", "instances", "lanes", "placement", "changes", "timeline"} {
			if n := len(u.Expect(200, "", "GET /v1/jobs/web/"+route, "")); n > 20_000 {
				t.Errorf("%s has %d bytes", route, n)
			}
		}
		last := getAs[api.InstancePage](u, "/v1/jobs/web/instances?sort=name&offset=99990")
		if last.Total != 100_000 || len(last.Instances) != 10 || last.Instances[9].Name != "web[99999]" {
			t.Errorf("the last page is %+v", last)
		}
	})
}

func TestListAllocationsNeedsALimit(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		large := w.Cluster.FakeNode(2)
		large.Row.Resources = api.Resources{CPU: 1 << 20, Memory: 1 << 20}
		large.Connect(w.Server)
		large.Register(w.Server)
		j := cubetest.Job("web", api.MaxPageSize)
		j.Tasks[0].Resources = api.Resources{CPU: 10, Memory: 8}
		w.Register(j)
		w.Until("placed", func(s *fsm.Snapshot) bool { return s.Summary("web").Counts.Queued == 0 })
		u := w.As("root")
		u.Expect(400, "?limit=", "GET /v1/allocations", "")
		for query, want := range map[string]int{"limit=7": 7, "limit=7&offset=10004": 2} {
			if got := len(getAs[[]api.Allocation](u, "/v1/allocations?"+query)); got != want {
				t.Errorf("?%s returns %d instances, want %d", query, got, want)
			}
		}
		if got := len(getAs[[]api.Allocation](w.Granted("eve", api.RoleViewer, "shop"), "/v1/allocations")); got != 3 {
			t.Errorf("a user of another namespace gets %d instances", got)
		}
	})
}

func TestJobPlacement(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		for i := 2; i <= 5; i++ {
			n := w.Cluster.FakeNode(i)
			n.Row.Resources.Memory = int64(i) * 1000
			if i == 5 {
				n.Row.Resources.CPU = 50
			}
			n.Connect(w.Server)
			n.Register(w.Server)
		}
		j := cubetest.Job("big", 1)
		j.Tasks[0].Resources.Memory = 6000
		startHealthy(w, j)
		u := w.As("root")
		p := getAs[api.PlacementReport](u, "/v1/jobs/big/placement")
		groups := []api.NodeGroup{
			{Nodes: 4, Examples: []string{"node-4", "node-1", "node-3"},
				Reasons: []string{"not enough memory (5.9 GiB requested, 2 to 3.9 GiB free)"}},
			{Nodes: 1, Examples: []string{"node-5"}, Reasons: []string{"not enough CPU (0.1 requested, 0.05 free)",
				"not enough memory (5.9 GiB requested, 4.9 GiB free)"}},
		}
		if diff := cmp.Diff(groups, p.Groups); diff != "" {
			t.Error(diff)
		}
		if p.Summary != "No node can run another instance of big" || len(p.NotPlaced) != 1 ||
			p.Closest != "Closest match: node-4, if the task requested 2 GiB less memory" ||
			!slices.Equal(p.Fix, []string{"memory = 4000"}) || p.Candidates[0].Name != "node-4" {
			t.Errorf("got %+v", p)
		}
		if one := getAs[api.PlacementReport](u, "/v1/jobs/big/placement?node=node-2"); len(one.Candidates) != 1 {
			t.Errorf("got candidates %+v", one.Candidates)
		}
		u.Expect(404, "has no task", "GET /v1/jobs/big/placement?task=small", "")

		// The suggested fix must work, and it must wake every blocking query.
		done := make(chan bool)
		routes := []string{"job-summaries", "jobs/big/overview", "jobs/big/instances", "jobs/big/lanes",
			"jobs/big/placement", "jobs/big/changes"}
		start := time.Now()
		for _, route := range routes {
			go func() {
				u.Expect(200, "", fmt.Sprintf("GET /v1/%s?index=%d", route, w.Snapshot().Index()), "")
				done <- true
			}()
		}
		synctest.Wait()
		select {
		case <-done:
			t.Fatal("a query returned although nothing changed")
		default:
		}
		j = cubetest.Job("big", 1)
		j.Tasks[0].Resources.Memory = 4000
		startHealthy(w, j)
		for range routes {
			<-done
		}
		p = getAs[api.PlacementReport](u, "/v1/jobs/big/placement")
		if len(p.Instances) != 1 || p.Instances[0].Node != "node-4" || time.Since(start) >= jobs.ProblemRefresh {
			t.Errorf("after %s, got %+v", time.Since(start), p)
		}
		changes := getAs[api.ChangePage](u, "/v1/jobs/big/changes?limit=1")
		if v := changes.Versions; changes.Total != 2 || len(v) != 1 || v[0].Version != 2 || v[0].Diff == nil {
			t.Errorf("got changes %+v", changes)
		}
	})
}

package command

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestScheduling(t *testing.T) {
	withScenarios(t, 2, instanceRunsOutOfTries, timelineOutlastsTheServer, higherPriorityPreempts)
}

func higherPriorityPreempts(u user) {
	u.types(0, "settings", "apply", u.saves(u.t.TempDir(), "cluster.hcl", `scheduling { preempt = ["service"] }`))
	u.runs(0, fakeTask("low", "count = 6", "priority = 20", `resources { memory = "2GiB" }`))
	high := fakeTask("high", "priority = 80", halfANode)
	u.planOf(high)
	u.shows("preempting low[")
	u.runs(0, high)
	u.comesToShow("4/6", "task", "status", "low")
	u.types(0, "task", "timeline", "low")
	u.shows("preempted by job high (priority 80, this job has 20)")
}

func instanceRunsOutOfTries(u user) {
	u.runs(0, fakeTask("frail", exits3, hclBlock("restart", "attempts = 1", `delay = "1s"`, `mode = "fail"`),
		hclBlock("reschedule", "attempts = 2", `delay = "8s"`, `delay_function = "constant"`)), "-detach")
	u.comesToShow("frail: 1 of 1 instance not placed: frail[0] failed: rescheduling in ", "task", "status", "frail")
	u.shows("frail[0]: exit code 3; failed 2 times in 10m, giving up")
	u.types(0, "task", "explain", "frail")
	u.shows("(attempt 1 of 2)")
	u.comesToShow("frail[0] failed and will not be rescheduled: it has no tries left", "task", "status", "frail")
	tries := u.instancesOf("frail", api.PhaseFailed)
	slices.SortFunc(tries, func(a, b *api.Allocation) int { return int(a.CreateIndex) - int(b.CreateIndex) })
	if len(tries) != 3 || tries[1].Replaces != tries[0].ID || tries[1].NodeID == tries[0].NodeID {
		u.t.Errorf("want three tries, and the second on the other node, got %+v", tries)
	}
}

func timelineOutlastsTheServer(u user) {
	wait := u.after(0, func(follower user) {
		time.AfterFunc(time.Minute, follower.interrupt)
		follower.types(0, "events", "-f", "-job", "web", "-json")
		var types []string
		for line := range strings.Lines(follower.stdout.String()) {
			var event api.EventView
			if err := json.Unmarshal([]byte(line), &event); err != nil {
				u.t.Errorf("%v: %s", err, line)
			}
			if event.Type != "" { // The other lines only have an index.
				types = append(types, event.Type)
			}
		}
		got := strings.Join(slices.Compact(types), " ")
		if !strings.HasPrefix(got, "submitted deployment eval-created placed evaluated started") ||
			!slices.Contains(types, "restarted") {
			u.t.Errorf("events: %s", got)
		}
	})
	u.idles(time.Second)
	u.runs(0, fakeTask("web", "count = 2", "constraint { distinct_hosts = true }"))
	u.crash(anyInstance)
	wait()

	timeline := []string{"task", "timeline", "-t", "{{range .}}{{println .Text}}{{end}}", "web"}
	u.types(0, timeline...)
	u.shows("submitted by ", "] restarted: ")
	before := u.stdout.String()
	u.crashesServer()
	u.types(0, timeline...)
	if !strings.HasPrefix(u.stdout.String(), before) {
		u.t.Errorf("the crash has changed the timeline from\n%s\nto\n%s", before, &u.stdout)
	}
	u.types(0, "stop", "web")
	u.types(0, timeline...)
	u.shows("stopping web[0..1]: job stopped by ")
	u.types(0, "events", "-job", "web", "-n", "5")
	u.shows("] stopped")
}

// TestSimulatedLossComesTrue simulates the loss of a node, crashes that node, and compares the results.
func TestSimulatedLossComesTrue(t *testing.T) {
	withCluster(t, 3, func(u user) {
		web := fakeTask("web", "count = 6")
		u.runs(0, web)
		places := func() map[string]int {
			count := map[string]int{}
			for _, a := range u.instancesOf("web", api.PhaseRunning) {
				count[a.NodeName]++
			}
			return count
		}
		victim := u.instancesOf("web", api.PhaseRunning)[0].NodeName
		u.types(0, "sim", "node-down", victim)
		u.shows("Everything would fit: ", victim+" (down)")
		u.types(1, "sim", "node-down", "n1", "drain", "n2", "node-down", "n3")
		u.shows("Not everything would fit: 6 instances not placed")
		u.types(0, "sim", "scale", "web=9", "run", u.saves(t.TempDir(), "web.hcl", web))
		u.shows("Everything would fit")
		u.refuses(255, map[string]string{"sim node-down n9": `"n9"`, "sim scale nope=3": `"nope"`})

		u.types(0, "sim", "-json", "node-down", victim)
		want := places()
		var sim api.Simulation
		if err := json.Unmarshal([]byte(u.stdout.String()), &sim); err != nil || sim.Moved != want[victim] {
			u.t.Fatalf("%d instances of %v would move (%v)", sim.Moved, want, err)
		}
		delete(want, victim)
		for _, to := range sim.Jobs[0].Tasks[0].To {
			want[to.Node] += to.Count
		}
		u.c.Clients[slices.IndexFunc(u.c.Clients, func(n *cubetest.Agent) bool { return n.Name == victim })].Crash()
		u.idles(2 * time.Minute)
		if got := places(); !maps.Equal(got, want) {
			u.t.Errorf("the instances are on %v, but the simulation has said %v", got, want)
		}
	})
}

func TestClusterStatusSaysWhatMayFail(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.New(t, 3, 2)
		c.NodesReady(2, time.Minute)
		leader := c.Leader()
		u := user{newTerminal(t, leader.API()), c}
		tolerance := []string{"cluster", "status", "-t", "{{with .NodeLossCheck}}{{.Tolerated}} {{.Failing}}{{end}}"}
		u.comesToShow("3 of 3 voters healthy, can lose 1", "cluster", "status")
		u.comesToShow(string(api.ToleratedYes)+" 0", tolerance...)
		u.comesToShow("No task stops.", "cluster", "status")

		// With an instance on every node, no node can take another one.
		u.runs(0, fakeTask("web", "count = 2", "constraint { distinct_hosts = true }"))
		u.comesToShow(string(api.ToleratedNo)+" 2", tolerance...)
		u.types(0, "cluster", "status")
		if strings.Count(u.stdout.String(), "can't run elsewhere: constraint distinct_hosts.") != 2 {
			t.Errorf("the status doesn't warn about both nodes:\n%s", &u.stdout)
		}

		c.Servers[slices.IndexFunc(c.Servers, func(s *cubetest.Agent) bool { return s != leader })].Crash()
		u.comesToShow("2 of 3 voters healthy, cannot lose another", "cluster", "status")
		u.shows("unhealthy")
	})
}

package wait

import (
	"slices"
	"strings"
	"testing"
	"time"

	"cube/agent/server/workloads/readiness"
	"cube/api"
)

func judged(status *api.JobStatus) *api.JobStatus {
	status.Readiness = readiness.Judge(status, readiness.Facts{})
	return status
}

func TestRunEndsWithItsDeployment(t *testing.T) {
	canary := func(u *api.Update) { u.Canary = 1 }
	for _, c := range []struct {
		name    string
		edit    func(*api.Update)
		version uint64 // current version; the command waits for version 2
		d       api.DeploymentView
		healthy int
		want    conditionState
		summary string
	}{
		{"failed", nil, 2, api.DeploymentView{Version: 2, Status: api.DeploymentFailed, Reason: "web[0] failed"}, 0,
			unmet, `deployment of job "web" version 2 failed`},
		{"going back", nil, 3, api.DeploymentView{Version: 3, Before: 2, Automatic: true,
			Status: api.DeploymentRunning}, 0, waiting, ""},
		{"reverted", nil, 3, api.DeploymentView{Version: 3, Before: 2, Automatic: true,
			Status: api.DeploymentSuccessful}, 0, unmet, `job "web" version 2 failed and was replaced by version 3`},
		{"paused", nil, 2, api.DeploymentView{Version: 2, Status: api.DeploymentPaused}, 0, unmet,
			`deployment of job "web" version 2 is paused`},
		{"canaries wait for a person", canary, 2, api.DeploymentView{Version: 2, Status: api.DeploymentRunning,
			Tasks: []api.DeploymentTask{{Task: "web", Canaries: 1, Desired: 3, Healthy: 1}}}, 0, met,
			`job "web" version 2: 1 of 1 canaries healthy. To update the rest, run 'cube deployment promote web'`},
		{"canaries are not healthy", canary, 2, api.DeploymentView{Version: 2, Status: api.DeploymentRunning,
			Tasks: []api.DeploymentTask{{Task: "web", Canaries: 1, Desired: 3}}}, 0, waiting, ""},
		{"all are healthy, and it has yet to end", nil, 2,
			api.DeploymentView{Version: 2, Status: api.DeploymentRunning}, 3, waiting, ""},
		{"all are healthy, and it has ended", nil, 2, api.DeploymentView{Version: 2, Status: api.DeploymentSuccessful},
			3, met, `job "web" version 2: 3 of 3 instances running`},
	} {
		t.Run(c.name, func(t *testing.T) {
			task := api.DefaultTask("web")
			task.Count = 3
			if c.edit != nil {
				c.edit(&task.Update)
			}
			g := newRunCondition(api.RegisteredJob{Name: "web", Version: 2, Changed: true})
			status := &api.JobStatus{Job: &api.Job{Name: "web", Type: api.JobService, Version: c.version,
				Tasks: []*api.Task{task}}, Deployment: &c.d, Summary: api.JobSummary{Desired: 3}}
			for i := range c.healthy {
				status.Allocations = append(status.Allocations,
					&api.Allocation{ID: api.InstanceName("web", "web", uint32(i)), Job: "web", Task: "web", Slot: i,
						JobVersion: 2, Phase: api.PhaseRunning, Health: api.HealthHealthy})
			}
			g.observe(judged(status), nil)
			if v := g.check(time.Unix(1, 0)); v.state != c.want ||
				strings.TrimSuffix(v.summary+". "+v.advice, ". ") != c.summary {
				t.Errorf("%v %q", v.state, v.summary)
			}
		})
	}
}

// The error for a failed deployment names the failing instance. The instance's own message follows, unless the
// deployment's message already includes it.
func TestAFailedDeploymentIsExplained(t *testing.T) {
	for _, c := range []struct {
		reason string
		want   []string
	}{
		{"web[0] failed", []string{"web[0] failed", "web[0]: exit code 2"}},
		{"web[0] failed: exit code 2", []string{"web[0] failed: exit code 2"}},
		{"web[1] failed: exit code 25", []string{"web[1] failed: exit code 25", "web[0]: exit code 2"}},
	} {
		g := newRunCondition(api.RegisteredJob{Name: "web", Version: 1, Changed: true})
		g.observe(judged(&api.JobStatus{
			Job: &api.Job{Name: "web", Type: api.JobService, Version: 1,
				Tasks: []*api.Task{api.DefaultTask("web")}},
			Summary:    api.JobSummary{Desired: 1},
			Deployment: &api.DeploymentView{Version: 1, Status: api.DeploymentFailed, Reason: c.reason},
			Allocations: []*api.Allocation{{ID: "a", Name: "web[0]", Job: "web", Task: "web", JobVersion: 1,
				Desired: api.DesiredRun, Phase: api.PhaseFailed, Message: "exit code 2"}},
		}), nil)
		if got := g.check(time.Unix(1, 0)).reasons; !slices.Equal(got, c.want) {
			t.Errorf("%q: %q", c.reason, got)
		}
	}
}

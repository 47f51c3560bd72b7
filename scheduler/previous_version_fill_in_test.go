package scheduler_test

import (
	"testing"
	"time"

	"cube/api"
	"cube/scheduler"
	"cube/scheduler/schedtest"
)

// TestHeldBackVersion checks which version is used for missing instances while a deployment is on hold. It must be a
// version that has worked, is not broken, and was not replaced by an automatic rollback.
func TestHeldBackVersion(t *testing.T) {
	canary := &api.Deployment{Job: "web", Version: 3, Status: api.DeploymentRunning,
		Tasks: []api.DeploymentTask{{Task: "web", Canaries: 1, Desired: 1}}}
	for _, c := range []struct {
		name    string
		d       *api.Deployment
		stable  bool // whether version 2 is stable; one of its instances has failed
		wait    time.Duration
		want    uint64 // version of the new instance; 0 if none is placed
		trial   uint32
		retried int // number of reschedule attempts in version 2
	}{
		{"it was good, and failed a moment ago", canary, true, 0, 0, 0, -1},
		{"it was good, and failed a while ago", canary, true, time.Minute, 2, 1, -1},
		{"it was good, and is not to be tried again", canary, true, time.Minute, 3, 0, 0},
		{"it never was", canary, false, 0, 3, 0, -1},
		{"it never was, and the next one is paused",
			&api.Deployment{Job: "web", Version: 3, Status: api.DeploymentPaused}, false, 0, 3, 0, -1},
		{"what reverts it has failed, too", &api.Deployment{Job: "web", Version: 3, Status: api.DeploymentFailed,
			Automatic: true}, true, 0, 3, 0, -1},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := &schedtest.World{}
			w.PutNode(&api.Node{ID: "n1", Name: "n1", Status: api.NodeReady,
				Resources: api.Resources{CPU: 4000, Memory: 4000},
				Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
			for n, image := range []string{"good", "bad", "good"} {
				task := api.DefaultTask("web")
				task.Image, task.Reschedule = image, api.DefaultReschedule(api.JobService)
				task.Reschedule.Attempts = c.retried
				w.PutJob(&api.Job{Name: "web", Type: api.JobService, Version: uint64(n + 1), Stable: n != 1 || c.stable,
					Tasks: []*api.Task{task}})
				if n == 1 {
					w.Apply(&api.Plan{Jobs: []api.JobPlan{{Job: "web",
						Placements: []api.Placement{{Task: "web", Version: 2, Node: "n1"}}}}})
					w.Report(1, api.PhaseFailed, api.FailureExit)
				}
			}
			w.PutDeployment(c.d)
			w.Pass(c.wait)
			p := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web"}}, scheduler.Options{Now: w.Now()}).Jobs[0]
			switch {
			case c.want == 0 && (len(p.Placements) > 0 || p.WakeAt == 0 || !p.Status.Open()):
				t.Errorf("want no placement yet: %+v", p)
			case c.want != 0 && (len(p.Placements) != 1 || p.Placements[0].Version != c.want ||
				p.Placements[0].Tracker.Used != c.trial):
				t.Errorf("want version %d, tried %d times: %+v", c.want, c.trial, p)
			}
		})
	}
}

package instance

import (
	"reflect"
	"testing"
	"time"

	"cube/api"
)

func TestImageCheck(t *testing.T) {
	task := api.DefaultTask("web")
	task.Checks = []api.Check{{Name: "health", Type: api.CheckImage, Timeout: time.Minute, SuccessBeforePassing: 1}}
	task.Ports = []api.Port{{Label: "admin"}, {Label: "http"}}
	task.Routes = []api.Route{{Port: "http"}}
	base := NewPolicy(&api.Job{Type: api.JobService, Tasks: []*api.Task{task}}, task, false)
	inspected := func(found *api.Check) (*Allocation, *Policy) {
		a := &Allocation{run(0)}
		Step(a, Tick{}, base.ForImage(a), at(9))
		if a.Status().Health != api.HealthUnknown {
			t.Errorf("the instance is %s before its image is known", a.Status().Health)
		}
		Step(a, ImageInspected{Key: a.Key(), Check: found}, base.ForImage(a), at(9))
		return a, base.ForImage(a)
	}

	_, p := inspected(nil)
	if defaults := p.WithDefaultChecks.Checks; len(p.Checks) > 0 || len(defaults) != 1 || defaults[0].Port != "http" {
		t.Errorf("without a HEALTHCHECK, the checks are %+v and %+v", p.Checks, defaults)
	}

	a, p := inspected(&api.Check{Command: []string{"ready"}, Timeout: time.Second, FailuresBeforeCritical: 1})
	want := []api.Check{{Name: "health", Type: api.CheckExec, Command: []string{"ready"}, Interval: 30 * time.Second,
		Timeout: time.Minute, SuccessBeforePassing: 1, FailuresBeforeCritical: 1}}
	if !reflect.DeepEqual(p.Checks, want) {
		t.Errorf("the checks are %+v, want %+v", p.Checks, want)
	}
	for i, want := range []api.HealthStatus{api.HealthUnknown, api.HealthUnhealthy} { // Docker first asks after 30s.
		now := at(29 + i)
		Step(a, ScheduleChecks{}, p, now)
		Step(a, Probed{Key: a.Key(), Version: 1, Began: now, Failure: "no"}, p, now)
		if a.Status().Health != want {
			t.Errorf("after failure %d, the instance is %s, want %s", i+1, a.Status().Health, want)
		}
	}
}

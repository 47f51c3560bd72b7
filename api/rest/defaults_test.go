package rest

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"cube/api"
)

func TestLiteralHasTheDefaultsOfAFile(t *testing.T) {
	c := must(FromEnvironment())
	accepted := func(s api.Submission) string {
		v, err := c.ValidateJobs(t.Context(), s)
		if err != nil {
			t.Fatal(err)
		}
		return string(must(json.Marshal(v.Jobs[0].UserSpec())))
	}
	for _, test := range []struct {
		kind api.JobType
		file string
		task api.Task
	}{
		{api.JobService, "", api.Task{}},
		{api.JobBatch, "", api.Task{}},
		{api.JobSystem, "", api.Task{}},
		{api.JobService, "count = 3", api.Task{Count: 3}},
		{api.JobService, "resources { memory = 256 }", api.Task{Resources: api.Resources{Memory: 256}}},
		{api.JobService, "update { auto_revert = true }", api.Task{Update: api.Update{AutoRevert: true}}},
		{api.JobService, `update { min_healthy_time = "1h" }`, api.Task{Update: api.Update{MinHealthyTime: time.Hour}}},
		{api.JobBatch, "restart { attempts = 5 }", api.Task{Restart: api.Restart{Attempts: 5}}},
		{api.JobBatch, "restart { attempts = -1 }", api.Task{Restart: api.Restart{Attempts: -1}}},
		{api.JobService, "port \"http\" { to = 80 }\ncheck \"up\" { type = \"tcp\" }",
			api.Task{Ports: []api.Port{{Label: "http", To: 80}}, Checks: []api.Check{{Name: "up", Type: "tcp"}}}},
		{api.JobService, `sidecar "log" { image = "log:1" }`,
			api.Task{Parts: []api.TaskPart{{Name: "log", Kind: api.KindSidecar, Image: "log:1"}}}},
	} {
		test.task.Name = "web"
		test.task.Image = "nginx:1.28"
		before := fmt.Sprint(test.task)
		got := accepted(api.Submission{Job: &api.Job{Name: "web", Type: test.kind, Tasks: []*api.Task{&test.task}}})
		want := accepted(api.Submission{Source: fmt.Sprintf(
			"job \"web\" {\ntype = %q\ntask \"web\" {\nimage = \"nginx:1.28\"\n%s\n}\n}", test.kind, test.file)})
		if got != want {
			t.Errorf("%s job with %q:\n got %s\nwant %s", test.kind, test.file, got, want)
		}
		if fmt.Sprint(test.task) != before {
			t.Errorf("%q: the caller's task was changed", test.file)
		}
	}
}

func TestPeriodicJobGetsTheDefaultsOfCron(t *testing.T) {
	job := &api.Job{Name: "report", Type: api.JobBatch, Periodic: &api.Periodic{Crons: []string{"@daily"}},
		Tasks: []*api.Task{{Name: "report", Image: "report:1"}}}
	got := must(must(FromEnvironment()).ValidateJobs(t.Context(), api.Submission{Job: job})).Jobs[0]
	if !got.RunsOnce(got.Tasks[0]) || got.Periodic.AllowsOverlap() {
		t.Errorf("got %+v and %+v", got.Periodic, got.Tasks[0].Restart)
	}
}

func TestStoredJobKeepsItsZeros(t *testing.T) {
	c := must(FromEnvironment())
	must(c.RegisterJobs(t.Context(), api.Submission{Source: `task "zero" {
	  driver  = "raw_exec"
	  command = "/bin/true"
	  count   = 0
	  update { min_healthy_time = "0s" }
	}`}, api.WriteMeta{}))
	job := status(t, c, "zero").Job
	if submit(t, c, job).Changed {
		t.Error("sending the job back has changed it")
	}
	job.Tasks[0].Update = api.Update{AutoRevert: true}
	submit(t, c, job)
	if count := status(t, c, "zero").Job.Tasks[0].Count; count != 0 {
		t.Errorf("the count has become %d", count)
	}
}

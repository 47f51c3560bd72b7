package fsm

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
	"cube/api/wording"
	"cube/fsm/deployment"
	"cube/internal/model"
)

// runFile submits jobs with one image together. The job web has auto_revert, and the job once is a batch job.
func (c *cluster) runFile(image string, names ...string) {
	c.t.Helper()
	var jobs []*api.Job
	for _, name := range names {
		j := imageJob(name, image, 2)
		j.Tasks[0].Update.AutoRevert = name == "web"
		if name == "once" {
			j.Type = api.JobBatch
		}
		jobs = append(jobs, j)
	}
	c.ok(&RegisterJobs{Jobs: jobs})
}

func (c *cluster) imageOf(job string) string { return c.m.Snapshot().Job(job).Tasks[0].Image }

func TestRevertUndoesARun(t *testing.T) {
	for name, story := range map[string]struct {
		other       string
		since       func(c *cluster)
		alone       bool
		image, note string
	}{
		"together": {other: "worker", image: "v1"},
		"alone":    {other: "worker", alone: true, image: "v2", note: "one job alone"},
		"two runs": {other: "worker", since: func(c *cluster) { c.runFile("v3", "web", "worker") }, image: "v1"},
		"changed again": {other: "worker", since: func(c *cluster) { c.runFile("v3", "worker") }, image: "v3",
			note: "changed again since the run. To take it back too, run 'cube task revert -alone worker 1'"},
		"stopped": {other: "worker", since: func(c *cluster) { c.ok(&StopJob{Name: "worker"}) }, image: "v2",
			note: "changed again"},
		"created anew": {other: "worker", image: "v3", note: "the run created it", since: func(c *cluster) {
			c.stopAndPurge("worker")
			c.runFile("v3", "web", "worker")
		}},
		"forgotten": {other: "worker", image: "x11", note: "history", since: func(c *cluster) {
			for i := range 12 {
				c.runFile(fmt.Sprint("x", i), "web", "worker")
			}
		}},
		"batch":     {other: "once", image: "v2", note: "would run again"},
		"elsewhere": {other: "blog:web", image: "v2", note: "another namespace"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.runFile("v1", "web", story.other)
			c.judge(model.StepSucceed, "")
			c.runFile("v1", "stranger")
			c.runFile("v2", "web", story.other)
			c.runFile("v2", "stranger")
			if story.since != nil {
				story.since(c)
			}
			revert := &RevertJob{Name: "web", Alone: story.alone}
			plan, err := c.m.Snapshot().PlanRevert(revert)
			if err != nil {
				t.Fatal(err)
			}
			note := ""
			for _, j := range plan.Staying {
				note += wording.JobStays(j.Name, j.Why).Summary
			}
			if !strings.Contains(note, story.note) || (note == "") != (story.note == "") {
				t.Errorf("got the note %q, want %q", note, story.note)
			}
			c.ok(revert)
			equals(t, "images", []string{c.imageOf("web"), c.imageOf(story.other), c.imageOf("stranger")},
				[]string{"v1", story.image, "v2"})
		})
	}
}

func TestRevertOnlyAppliesWhatWasAdmitted(t *testing.T) {
	c := newCluster(t)
	c.runFile("v1", "web", "worker")
	c.runFile("v2", "web", "worker")
	admitted := []AdmittedVersion{{Job: "web", Version: 1}, {Job: "worker", Version: 1}}
	for n := range admitted {
		c.refusedSaying(api.CodeConflict, "try again", &RevertJob{Name: "web", To: "1", Admitted: admitted[:n]})
	}
	first := c.request("r", &RevertJob{Name: "web", To: "1", Admitted: admitted})
	equal(t, "reverted jobs", len(first.Registered), 2)
	retry := c.request("r", &RevertJob{Name: "web", To: "1", Admitted: admitted[:0]})
	equals(t, "a retry", retry.Registered, first.Registered)
}

func TestAutoRevertUndoesARun(t *testing.T) {
	c := newCluster(t)
	c.runFile("v1", "web", "worker", "blog:web")
	c.judge(model.StepSucceed, "")
	c.runFile("v2", "web", "worker", "blog:web", "new")
	c.ok(&ScaleJob{Name: "worker", Count: 7})
	said := wording.Reason(c.judge(model.StepFail, "crashed").Reason)
	equals(t, "images", []string{c.imageOf("web"), c.imageOf("worker"), c.imageOf("blog:web"), c.imageOf("new")},
		[]string{"v1", "v1", "v2", "v2"})
	equal(t, "a count that was set since", c.m.Snapshot().Job("worker").Tasks[0].Count, 7)
	equal(t, "the reason", said, `crashed; rolled back from the same run: worker; job "new" is not rolled back: the run created it; the jobs of the run in other namespaces are not rolled back`)
}

func TestFailedNewJobTakesItsRunBack(t *testing.T) {
	c := newCluster(t)
	c.runFile("v1", "worker")
	c.runFile("v2", "web", "worker")
	equal(t, "the new job", c.judge(model.StepFail, "crashed").Status, api.DeploymentFailed)
	equal(t, "the other job", c.imageOf("worker"), "v1")
}

func TestRevertBringsBackNoFailureOfAnotherJob(t *testing.T) {
	c := newCluster(t)
	c.runFile("v1", "web", "worker")
	c.judge(model.StepFail, "crashed")
	c.runFile("v2", "web", "worker")
	c.ok(&RevertJob{Name: "worker", To: "1"})
	equal(t, "the job that had failed", c.imageOf("web"), "v2")
}

func TestRollbacksInOneEntryAreNoRun(t *testing.T) {
	c := newCluster(t)
	for _, outcome := range []string{model.StepSucceed, model.StepFail} {
		both := &AdvanceDeployments{}
		for _, name := range []string{"a", "b"} {
			j := imageJob(name, outcome, 1)
			j.Tasks[0].Update.AutoRevert = true
			c.register(j)
			d := c.m.Snapshot().Deployment(name)
			both.Moves = append(both.Moves, deployment.Step{ID: d.ID, Seen: d.ModifyIndex, To: outcome, Healthy: 1})
		}
		c.ok(both)
	}
	equal(t, "reverted jobs", len(c.ok(&RevertJob{Name: "a", To: "2"}).Registered), 1)
}

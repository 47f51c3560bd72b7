package rest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"cube/api"
)

func wantWait(t *testing.T, c *Client, job api.RegisteredJob, want error, words string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := c.Wait(ctx, job); !errors.Is(err, want) || (err != nil && !strings.Contains(err.Error(), words)) {
		t.Fatalf("got %v, want %v with %q", err, want, words)
	}
}

func TestWaitThroughDeployments(t *testing.T) {
	t.Parallel()
	c := must(FromEnvironment())
	first := submit(t, c, script("rollout", "exec sleep 600"))
	wantWait(t, c, first, nil, "")

	job := script("rollout", "exec sleep 601")
	job.Tasks[0].Update.Canary = 1
	job.Tasks[0].Update.AutoRevert = true
	second := submit(t, c, job)
	wantWait(t, c, first, ErrSuperseded, "overtaken by version 2")
	wantWait(t, c, second, ErrHeld, "cube deployment promote rollout")

	must(c.ChangeDeployment(t.Context(), "rollout", api.DeploymentAction{Action: api.DeploymentFail}, api.WriteMeta{}))
	wantWait(t, c, second, ErrReverted, "version 2 failed and was replaced by version 3")
	wantWait(t, c, api.RegisteredJob{Name: "rollout"}, nil, "")
}

func TestWaitForFailedBatch(t *testing.T) {
	t.Parallel()
	c := must(FromEnvironment())
	job := script("broken", "exit 7")
	job.Type = api.JobBatch
	job.Tasks[0].Restart.Mode = api.RestartFail
	job.Tasks[0].Reschedule = api.DefaultReschedule(job.Type)
	job.Tasks[0].Reschedule.Attempts = 0
	wantWait(t, c, submit(t, c, job), ErrFailed, "code 7")
	if err := c.Wait(t.Context(), api.RegisteredJob{Name: "missing"}); api.CodeOf(err) != api.CodeNotFound {
		t.Errorf("a job that doesn't exist: %v", err)
	}
}

func TestWaitEndsWithItsContext(t *testing.T) {
	t.Parallel()
	c := must(FromEnvironment())
	job := script("endless", "exec sleep 600")
	job.Type = api.JobBatch
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	err := c.Wait(ctx, submit(t, c, job))
	if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), `job "endless"`) {
		t.Errorf("got %v", err)
	}
}

package cubetest

import (
	"testing"

	"cube/api"
	"cube/internal/test/memnet"
)

func TestMissedRunsAreMadeUpForByDefault(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 0)
		for line, want := range map[string]string{"": api.MissedRun, `on_missed = "skip"`: api.MissedSkip} {
			c.Submit(fakeTask("report", `type = "batch"`, "periodic {\ncrons = [\"@daily\"]\n"+line+"\n}"))
			status, _, err := c.Up().Job(t.Context(), "report", api.Query{})
			if err != nil || status.Job.Periodic.OnMissed != want {
				t.Errorf("with %q: got %+v, %v", line, status, err)
			}
		}
	})
}

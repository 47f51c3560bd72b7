package scheduler

import (
	"testing"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/scheduler/schedtest"
)

func TestWhyReplaced(t *testing.T) {
	for _, c := range []struct {
		want string
		job  api.Job
	}{
		{"replaced by version 3", api.Job{Version: 3}},
		{"replaced by version 3, submitted by alice@laptop", api.Job{Version: 3, SubmittedBy: "alice@laptop"}},
		{"replaced by version 4, rolled back to version 2 by alice@laptop",
			api.Job{Version: 4, Origin: reason.Reverted.New(2, ""), SubmittedBy: "alice@laptop"}},
		{"replaced by version 4, rolled back to version 2 because version 3 failed",
			api.Job{Version: 4, Origin: reason.RolledBack.New(2, 3, reason.FromText("web[0] failed")),
				SubmittedBy: "leader/deployments"}},
	} {
		w := &schedtest.World{}
		c.job.Name = "web"
		w.PutJob(&c.job)
		reconciler := &reconciler{batch: &batch{state: w}, job: &c.job}
		if got := wording.Reason(reconciler.whyReplaced()); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

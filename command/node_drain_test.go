package command

import (
	"strings"
	"testing"
	"time"

	"cube/api"
)

func TestDrainPrintsEachChangeOnce(t *testing.T) {
	now := time.Date(2000, 1, 1, 23, 35, 0, 0, time.UTC)
	var b strings.Builder
	out, printed := &plainScreen{out: &b, now: func() time.Time { return now }}, map[string]string{}
	status := &api.DrainStatus{Drain: &api.Drain{Instances: 2, Deadline: now.Add(time.Hour)},
		Left: []api.DrainingInstance{
			{Allocation: "1", Name: "db[0]", Waits: "db[0] is bound to n1", Stuck: true},
			{Allocation: "2", Name: "web[0]", Waits: "waiting"},
		}}
	showDrain(out, status, now, printed)
	status.Left = status.Left[:1]
	showDrain(out, status, now, printed)
	want := `0 of 2 instances moved
db[0] is bound to n1. If it has not moved by 00:35:00, it will be stopped
web[0]: waiting
1 of 2 instances moved
`
	if got := strings.ReplaceAll(b.String(), "    23:35:00 ", ""); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestEligibilityAndDrain(t *testing.T) {
	withCluster(t, 2, func(u user) {
		u.types(0, "node", "eligibility", "n2", "-disable")
		u.shows("Node n2 (", ") is now ineligible")
		u.runs(0, fakeTask("web", "count = 3"))
		u.neverShows("on n2")
		u.types(0, "node", "eligibility", "n2", "-enable")

		u.types(0, "node", "drain", "n1", "-deadline", "30m", "-message", "kernel update")
		u.shows("Node n1 (", "): draining, 30m left, by ", ": kernel update", "0 of 3 instances moved\n",
			" web[2] is running on n2, but not healthy yet\n", "2 of 3 instances moved\n",
			"Node n1 is drained: 3 instances moved or stopped in ")
		u.types(0, "node", "drain", "-detach", "n2")
		u.types(0, "node", "drain", "-cancel", "n2", "-keep-ineligible")
		u.shows("Cancelled the drain on node n2 (", "). The node is ineligible")
		u.types(0, "node", "drain", "-detach", "-force", "n2")
		u.shows("): draining, deadline reached")
	})
}

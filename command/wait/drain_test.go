package wait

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

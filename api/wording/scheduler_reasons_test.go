package wording

import (
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
)

func TestSchedulerReasons(t *testing.T) {
	for want, r := range map[string]api.Reason{
		"job stopped":          reason.StoppedWithJob.New(""),
		"job stopped by alice": reason.StoppedWithJob.New("alice"),
		"not healthy within 1m, the old instance keeps running":                                        reason.NotHealthyOn.New("", time.Minute),
		"its replacement was not healthy on n2 within 5m, will retry after moving the other instances": reason.NewNotHealthy.New("n2", 5*time.Minute),

		"web[0] failed and will not be rescheduled": reason.NotPlacedAgain.New("web[0]", 0, ""),
		"web[0] and 2 other instances failed and will not be rescheduled: it has no restarts left, " +
			"and rescheduling is off": reason.NotPlacedAgain.New("web[0]", 2,
			reason.ReschedulingOff.New()),
		"preempting a[0], a[1] and 3 more":             reason.Preempting.New(0, 5, []string{"a[0]", "a[1]"}),
		"preempting a[0] to make room for 2 instances": reason.Preempting.New(2, 1, []string{"a[0]"}),

		"waiting for the new web[0] to start": reason.AwaitStart.New(
			reason.NewInstance.New(reason.FromText("web[0]")), ""),
		"web[0] on n1 disconnected since 23:50:00 UTC, lost at 2026-03-02 00:10:00 UTC": reason.KeptDisconnected.New(
			"n1", "2026-03-01T23:50:00Z", "2026-03-02T00:10:00Z", 1, []string{"web[0]"}),
		"binpack +31, affinity -5": reason.Gain.New([]string{"binpack", "31", "affinity", "-5"}),
	} {
		if got := Reason(r); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

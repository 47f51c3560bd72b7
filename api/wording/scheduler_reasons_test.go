package wording

import (
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
)

func TestSchedulerReasons(t *testing.T) {
	for want, r := range map[string]api.Reason{
		"job stopped":          reason.New(reason.StoppedWithJob, ""),
		"job stopped by alice": reason.New(reason.StoppedWithJob, "alice"),
		"not healthy within 1m, the old instance keeps running": reason.New(reason.NotHealthyOn, "", time.Minute),
		"its replacement was not healthy on n2 within 5m, will retry after moving the other instances": reason.New(
			reason.NewNotHealthy, "n2", 5*time.Minute),

		"web[0] failed and will not be rescheduled": reason.New(reason.NotPlacedAgain, "web[0]", 0, ""),
		"web[0] and 2 other instances failed and will not be rescheduled: restart limit reached, " +
			"rescheduling is disabled": reason.New(reason.NotPlacedAgain, "web[0]", 2,
			reason.New(reason.ReschedulingOff)),
		"preempting a[0], a[1] and 3 more":             reason.New(reason.Preempting, 0, 5, "a[0]", "a[1]"),
		"preempting a[0] to make room for 2 instances": reason.New(reason.Preempting, 2, 1, "a[0]"),

		"waiting for the new web[0] to start": reason.New(reason.AwaitStart,
			reason.New(reason.NewInstance, "web[0]")),
		"web[0] on n1 disconnected since 23:50:00 UTC, lost at 2026-03-02 00:10:00 UTC": reason.New(
			reason.KeptDisconnected, "n1", "2026-03-01T23:50:00Z", "2026-03-02T00:10:00Z", 1, "web[0]"),
		"binpack +31, affinity -5": reason.New(reason.Gain, "binpack", 31, "affinity", -5),
	} {
		if got := Reason(r); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

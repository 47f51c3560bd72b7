package wording

import (
	"testing"
	"time"

	"cube/api"
)

func TestSchedulerReasons(t *testing.T) {
	for want, r := range map[string]api.Reason{
		"job stopped":          api.NewReason(api.ReasonStoppedWithJob, ""),
		"job stopped by alice": api.NewReason(api.ReasonStoppedWithJob, "alice"),
		"not healthy within 1m, the old instance keeps running": api.NewReason(api.ReasonNotHealthyOn, "", time.Minute),
		"its replacement was not healthy on n2 within 5m, will retry after moving the other instances": api.NewReason(
			api.ReasonNewNotHealthy, "n2", 5*time.Minute),

		"web[0] failed and will not be rescheduled": api.NewReason(api.ReasonNotPlacedAgain, "web[0]", 0, ""),
		"web[0] and 2 other instances failed and will not be rescheduled: restart limit reached, " +
			"rescheduling is disabled": api.NewReason(api.ReasonNotPlacedAgain, "web[0]", 2,
			api.NewReason(api.ReasonReschedulingOff)),
		"preempting a[0], a[1] and 3 more":             api.NewReason(api.ReasonPreempting, 0, 5, "a[0]", "a[1]"),
		"preempting a[0] to make room for 2 instances": api.NewReason(api.ReasonPreempting, 2, 1, "a[0]"),

		"waiting for the new web[0] to start": api.NewReason(api.ReasonAwaitStart,
			api.NewReason(api.ReasonNewInstance, "web[0]")),
		"web[0] on n1 disconnected since 23:50:00 UTC, lost at 2026-03-02 00:10:00 UTC": api.NewReason(
			api.ReasonKeptDisconnected, "n1", "2026-03-01T23:50:00Z", "2026-03-02T00:10:00Z", 1, "web[0]"),
		"binpack +31, affinity -5": api.NewReason(api.ReasonGain, "binpack", 31, "affinity", -5),
	} {
		if got := Reason(r); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

package wording

import (
	"testing"
	"time"

	"cube/api"
)

func TestInstanceReasons(t *testing.T) {
	for want, r := range map[string]api.Reason{
		"exit code 139 (SIGSEGV); restart 2 in 5s": api.JoinReasons(
			api.NewReason(api.ReasonExit, 139, 11), api.NewReason(api.ReasonRestart, 2, 5*time.Second)),
		"out of memory (limit 64 MiB)":           api.NewReason(api.ReasonOutOfMemory, 64),
		"out of memory":                          api.NewReason(api.ReasonOutOfMemory, 0),
		"restart limit reached (2 in 10m)":       api.NewReason(api.ReasonRestartLimit, 2, "10m"),
		"restarts are disabled":                  api.NewReason(api.ReasonRestartLimit, 0, "10m"),
		"check web failed once: EOF":             api.NewReason(api.ReasonCheckRestart, "web", 1, "EOF"),
		"check web failed 3 times in a row: EOF": api.NewReason(api.ReasonCheckRestart, "web", 3, "EOF"),
		"sidecar proxy: exit code 1": api.NewReason(api.ReasonHook, "sidecar", "proxy",
			api.NewReason(api.ReasonExit, 1, 0)),
		"data fetched from node n1: 1.5 MiB in 2s": api.NewReason(api.ReasonDataFetched, "n1", 3<<19,
			2*time.Second),
		"data fetched from node n1: 1 KiB in 100ms":             api.NewReason(api.ReasonDataFetched, "n1", 1, "100ms"),
		"fetching 2 GiB of data from node n1 (50%)":             api.NewReason(api.ReasonDataFetching, "n1", 2<<30, 50),
		"skipped 1 link that points outside the data directory": api.NewReason(api.ReasonLinksSkipped, 1),
		"skipped 2 links that point outside the data directory": api.NewReason(api.ReasonLinksSkipped, 2),
		"one of its processes ran out of memory":                api.NewReason(api.ReasonChildMemory, 0),
		"stopping after a shutdown delay of 1m30s":              api.NewReason(api.ReasonShutdownDelay, 90*time.Second),
		"stop failed: connection refused; retrying in 1s": api.NewReason(api.ReasonStopFailed, "connection refused",
			time.Second),
	} {
		if got := Reason(r); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

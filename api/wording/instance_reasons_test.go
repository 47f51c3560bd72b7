package wording

import (
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
)

func TestInstanceReasons(t *testing.T) {
	for want, r := range map[string]api.Reason{
		"exit code 139 (SIGSEGV); restart 2 in 5s": reason.Join(
			reason.New(reason.Exit, 139, 11), reason.New(reason.Restart, 2, 5*time.Second)),
		"out of memory (limit 64 MiB)":           reason.New(reason.OutOfMemory, 64),
		"out of memory":                          reason.New(reason.OutOfMemory, 0),
		"restart limit reached (2 in 10m)":       reason.New(reason.RestartLimit, 2, "10m"),
		"restarts are disabled":                  reason.New(reason.RestartLimit, 0, "10m"),
		"check web failed once: EOF":             reason.New(reason.CheckRestart, "web", 1, "EOF"),
		"check web failed 3 times in a row: EOF": reason.New(reason.CheckRestart, "web", 3, "EOF"),
		"sidecar proxy: exit code 1": reason.New(reason.Hook, "sidecar", "proxy",
			reason.New(reason.Exit, 1, 0)),
		"data fetched from node n1: 1.5 MiB in 2s": reason.New(reason.DataFetched, "n1", 3<<19,
			2*time.Second),
		"data fetched from node n1: 1 KiB in 100ms":             reason.New(reason.DataFetched, "n1", 1, "100ms"),
		"fetching 2 GiB of data from node n1 (50%)":             reason.New(reason.DataFetching, "n1", 2<<30, 50),
		"skipped 1 link that points outside the data directory": reason.New(reason.LinksSkipped, 1),
		"skipped 2 links that point outside the data directory": reason.New(reason.LinksSkipped, 2),
		"one of its processes ran out of memory":                reason.New(reason.ChildMemory, 0),
		"stopping after a shutdown delay of 1m30s":              reason.New(reason.ShutdownDelay, 90*time.Second),
		"stop failed: connection refused; retrying in 1s": reason.New(reason.StopFailed, "connection refused",
			time.Second),
	} {
		if got := Reason(r); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

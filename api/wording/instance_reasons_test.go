package wording

import (
	"errors"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
)

func TestInstanceReasons(t *testing.T) {
	for want, r := range map[string]api.Reason{
		"exit code 139 (SIGSEGV); restart 2 in 5s": reason.Join(
			reason.Exit.New(139, 11), reason.Restart.New(2, 5*time.Second)),
		"out of memory (limit 64 MiB)":           reason.OutOfMemory.New(64),
		"out of memory":                          reason.OutOfMemory.New(0),
		"failed 3 times in 10m, giving up":       reason.RestartLimit.New(2, 10*time.Minute),
		"restarts are disabled":                  reason.RestartLimit.New(0, 10*time.Minute),
		"check web failed once: EOF":             reason.CheckRestart.New("web", 1, "EOF"),
		"check web failed 3 times in a row: EOF": reason.CheckRestart.New("web", 3, "EOF"),
		"sidecar proxy: exit code 1": reason.Hook.New("sidecar", "proxy",
			reason.Exit.New(1, 0)),
		"one of its processes ran out of memory":   reason.ChildMemory.New(0),
		"stopping after a shutdown delay of 1m30s": reason.ShutdownDelay.New(90 * time.Second),
		"stop failed: connection refused; retrying in 1s": reason.StopFailed.New(errors.New("connection refused"),
			time.Second),
	} {
		if got := Reason(r); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

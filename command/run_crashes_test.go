package command

import (
	"strings"
	"testing"
	"time"

	"cube/client/driver"
	"cube/command/show"
)

func TestRunShowsCrashes(t *testing.T) { withScenarios(t, 1, runShowsTheCrashOfAHealthyInstance) }

func runShowsTheCrashOfAHealthyInstance(u user) {
	db := fakeTask("db", "config { lines = 1 }")
	wait := u.after(2*time.Second, func(other user) { other.crash(func(driver.Key) bool { return true }) })
	u.runs(0, db)
	wait()
	u.shows("Last output from db[0] before it first failed with exit code ", "\n    out 1\n    err 1\n")

	for run, want := range []int{2, 2, 2, 0} {
		tail := show.ReadTail(u.t.Context(), u.c.Up(), u.job("db").Allocations[0], uint32(run))
		if got := strings.Count(tail, "out 1\n") + strings.Count(tail, "err 1\n"); got != want {
			u.t.Errorf("run %d: got %q, want %d lines", run, tail, want)
		}
		if want == 0 && tail != "    (no output)\n" {
			u.t.Errorf("run %d: got %q, want no output", run, tail)
		}
	}

	for _, source := range []string{db, strings.Replace(db, "config {", "count = 2\nconfig {", 1)} {
		u.runs(0, source)
		u.neverShows("Last output")
	}
}

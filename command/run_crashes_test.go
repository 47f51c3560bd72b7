package command

import (
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
)

func TestRunShowsCrashes(t *testing.T) { withScenarios(t, 1, runShowsTheCrashOfAHealthyInstance) }

func runShowsTheCrashOfAHealthyInstance(u user) {
	db := fakeTask("db", "config { lines = 1 }")
	wait := u.after(2*time.Second, func(other user) { other.crash(func(driver.Key) bool { return true }) })
	u.runs(0, db)
	wait()
	u.shows("Last output from db[0] before it first failed with exit code ", "\n    out 1\n    err 1\n")

	for run, want := range []int{4, 2, 2, 0} {
		request := api.LogRequest{Tail: tailLines, Run: uint32(run)}
		lines, err := tailOf(u.t.Context(), u.c.Up(), u.job("db").Allocations[0].ID, request)
		if err != nil || len(lines) != want {
			u.t.Errorf("run %d: got %q and %v, want %d lines", run, lines, err, want)
		}
	}

	for _, source := range []string{db, strings.Replace(db, "config {", "count = 2\nconfig {", 1)} {
		u.runs(0, source)
		u.neverShows("Last output")
	}
}

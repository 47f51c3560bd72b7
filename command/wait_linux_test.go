package command

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/tier"
)

// TestWaitsEndInEveryDeploymentState runs the commands that wait while a deployment stands still.
func TestWaitsEndInEveryDeploymentState(t *testing.T) {
	tier.Slow(t)
	web := func(revision int, lines ...string) string {
		return fakeTask("web", append(lines, "count = 3", fmt.Sprintf("env = { R = \"%d\" }", revision))...)
	}
	const canary = "update { canary = 1 }"
	states := map[string]func(user){
		"unpromoted": func(u user) { u.runs(0, web(2, canary)) },
		"bad canary": func(u user) { u.runs(0, web(2, canary, exits3), "-detach") },
		"paused canary": func(u user) {
			u.runs(0, web(2, canary))
			u.types(0, "deployment", "pause", "web")
		},
		"paused": func(u user) {
			u.runs(0, web(2), "-detach")
			u.types(0, "deployment", "pause", "web")
		},
		"failed": func(u user) {
			u.runs(0, web(2, canary))
			u.types(0, "deployment", "fail", "web")
		},
	}
	for name, enter := range states {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 2, func(u user) {
				u.runs(0, web(1))
				enter(u)
				u.idles(10 * time.Second)
				for _, step := range []struct {
					command string
					serving int
				}{
					{"task scale web 5", 5},
					{"task scale web 2", 2},
					{"node drain n1", 2},
					{"node eligibility -enable n1", 2},
					{"node drain n2", 2},
					{"task scale web 0", 0},
					{"task stop web", 0},
				} {
					start := time.Now()
					u.types(0, strings.Fields(step.command)...)
					if took, n := time.Since(start), u.servingSlots("web"); took > time.Minute || n != step.serving {
						u.t.Errorf("%s ended after %s with %d healthy slots:\n%s", step.command, took, n, &u.stdout)
					}
				}
			})
		})
	}
}

func (u user) servingSlots(job string) int {
	slots := map[int]bool{}
	for _, a := range u.job(job).Allocations {
		if a.Phase == api.PhaseRunning && a.Health == api.HealthHealthy {
			slots[a.Slot] = true
		}
	}
	return len(slots)
}

func TestRunEndsIfPausedDeploymentHasArrived(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, fakeTask("web"), "-detach")
		u.idles(time.Second)
		u.types(0, "deployment", "pause", "web")
		u.idles(time.Minute)
		u.runs(0, fakeTask("web"))
		u.shows("1 of 1 instances", "paused")
	})
}

func TestStopAdmitsToLostInstance(t *testing.T) {
	withCluster(t, 2, func(u user) {
		u.runs(0, fakeTask("web", `type = "system"`))
		u.c.Clients[0].Engine.Freeze()
		defer u.c.Clients[0].Engine.Recover()
		u.types(0, "task", "stop", "web")
		u.shows("may keep running until node n1 recovers")
	})
}

func TestStopDoesNotRepeatAStartError(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, fakeTask("web", `config { start_error = "typo" }`), "-detach")
		u.waits(10 * time.Second)
		u.types(0, "status", "web")
		u.shows("typo")
		u.types(0, "task", "stop", "web")
		u.neverShows("typo")
	})
}

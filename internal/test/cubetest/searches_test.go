//go:build long

package cubetest

import (
	"maps"
	"slices"
	"testing"
	"time"

	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// These tests try random histories. What one of them finds becomes a story, such as those in data_findings_test.go.

// TestCarelessOperator searches for ways to lose data. Programs write to their volumes while machines fail, and an
// operator types random commands, says yes to every question and follows Cube's advice. It checks that:
//
//   - a program finds every acknowledged write, unless Cube has named the loss and got consent;
//   - a restore loses no write from before the moment that Cube has stated;
//   - no volume has two writers;
//   - no command destroys the data of a volume for good, unless Cube has said so about that copy;
//   - backups don't end without consent;
//   - harmless commands are not refused, and suggested ones work;
//   - what stays broken is announced, and what is repaired is closed;
//   - all screens give the same advice for a dead machine, and it gets the app running, with its volumes of one moment;
//   - a disk that has gone back in time is reported, and so is a restore that goes back past a release step;
//   - in the end, Cube's advice gets every app running, and needs no consent if the data is intact.
func TestCarelessOperator(t *testing.T) {
	history := countingExcuses(t)
	tier.Search(t, 500, func(t *testing.T, seed uint64) {
		withOperator(t, seed, history, varietyFor(seed).apply, withPager)
	})
}

// TestCarelessTogether is like TestCarelessOperator for jobs that only move as a whole.
func TestCarelessTogether(t *testing.T) {
	history := countingExcuses(t)
	tier.Search(t, 100, func(t *testing.T, seed uint64) {
		withOperator(t, seed, history, variety{together: true}.apply, withPager)
	})
}

// TestBadHour searches for outages that the chat doesn't hear of, and for messages that never end.
func TestBadHour(t *testing.T) {
	tier.Search(t, 100, func(t *testing.T, seed uint64) {
		withBadHour(t, seed, func(h *badHour) { h.play(time.Hour) })
	})
}

// TestBadNight searches for faults after which two copies of a volume with failover take writes, more is lost than the
// chat has heard, or a person is needed. It also checks that a single agent causes neither a freeze nor a failover.
func TestBadNight(t *testing.T) {
	tier.Search(t, 100, func(t *testing.T, seed uint64) {
		withNight(t, seed, func(n *night) {
			n.play(4)
			if seed%4 == 0 && !n.failed() {
				n.giveUpMost()
			}
		})
	})
}

// TestCarelessStandby mixes faults with restores, reverts, moves, drains and upgrades of a database with a standby.
func TestCarelessStandby(t *testing.T) {
	tier.Search(t, 100, func(t *testing.T, seed uint64) {
		withStandby(t, seed, func(c *pair) { c.play(4) })
	})
}

// countingExcuses returns operator.history. When the test ends, it logs the excuses that all histories have needed.
func countingExcuses(t *testing.T) func(*operator) {
	totals := map[string]int{}
	t.Cleanup(func() {
		for _, name := range slices.Sorted(maps.Keys(totals)) {
			t.Logf("excused %5d: %s", totals[name], name)
		}
	})
	return func(o *operator) {
		o.history()
		o.mu.Lock()
		defer o.mu.Unlock()
		for name, n := range o.excuses {
			totals[name] += n
		}
	}
}

// TestCarelessBatchWork searches for ways to lose, repeat or hold up pieces of work. An operator changes a job array
// and a queue of runs, while programs fail and machines die or slow down. It checks that:
//
//   - no more pieces go at once than parallel has allowed, and none runs twice, unless a machine has failed;
//   - a run only starts on the node that was chosen for it;
//   - a task's token works as long as its instance runs, and not much longer;
//   - what stays broken is announced, and what is repaired is closed;
//   - in the end, the array is complete and each result has arrived once;
//   - what is shown as complete has run to its end.
func TestCarelessBatchWork(t *testing.T) {
	tier.Search(t, 200, func(t *testing.T, seed uint64) {
		withBatchOperator(t, seed, (*batchOperator).history)
	})
}

// TestCarelessReleases searches for ways to run other code than a version names. Tags move, some of them to broken
// images, while an operator deploys, scales, restarts and reverts, and machines and the registry fail. It checks that:
//
//   - no container gets the app's code before a release step with that code has succeeded;
//   - all containers of a version that name one tag run one image;
//   - only running the file brings in new code, and a revert brings back exactly the code of its target;
//   - a revert takes the other jobs of the file along, or names them;
//   - the database only gets a new image with -pull;
//   - a job that has served nobody for a minute is not shown as healthy;
//   - what stays broken is announced, and what is repaired is closed;
//   - in the end, a good image can be deployed, and then it is all that runs.
func TestCarelessReleases(t *testing.T) {
	tier.Search(t, 200, func(t *testing.T, seed uint64) {
		withReleaser(t, seed, (*releaser).history)
	})
}

// TestCarelessDeployments searches for deployments that make a whole app worse. The app is a Compose project on one
// machine, one that spreads, or a task file, and each run changes several things at once. Visitors keep coming, and
// each request needs the database and the cache. It checks that:
//
//   - each run ends, and only fails if its code does; if it is refused, Cube's advice gets it through;
//   - requests only fail after a fault, or if the run or revert has announced downtime, as the plan has;
//   - a version that has failed never starts again unasked, also after several failures and a dead machine;
//   - an ordinary rolling update announces none;
//   - the name of a task that is running resolves, even during announced downtime;
//   - no container gets a volume that no run has announced;
//   - tasks keep their counts until the release step has succeeded, and scaling, reverts and replacements still work;
//   - replicas without a volume go to different machines.
func TestCarelessDeployments(t *testing.T) {
	tier.Search(t, 500, func(t *testing.T, seed uint64) {
		withDeployer(t, seed, func(o *deployer) {
			o.deploy(randomApp(o.r))
			o.losesMachines = true
			for range deploymentsPerSeed {
				o.deploy(o.app.changed(o.r))
			}
		})
	})
}

const deploymentsPerSeed = 4

// TestNemesis crashes, disconnects and restarts servers and clients at random. It also stalls and fills disks, kills
// and hangs engines, pauses and slows machines, jumps clocks, changes addresses, boots snapshots of machines and lets a
// node lie. Meanwhile, a writer submits, changes and stops jobs, and instances fail. Afterwards, there must be one
// leader, no acknowledged write may be lost, all servers must have the same state and the right time, and exactly the
// expected instances must be running. No copy may ever have run an instance or held a seat. A service that is left on
// one node must be reported, with advice that works. The faults that outlast the storm must be announced, and in the
// end, all alarms must be closed.
func TestNemesis(t *testing.T) {
	tier.Search(t, 500, func(t *testing.T, seed uint64) {
		memnet.Bubble(t, func(t *testing.T) { history(t, seed) })
	})
}

// TestSlowMachines pauses and slows machines at random, within the documented limits, while new versions roll out. No
// healthy instance may be replaced, and no deployment may fail. With even seeds, the leader may not change either.
// Nothing breaks, so no alarm may stay open.
func TestSlowMachines(t *testing.T) {
	tier.Search(t, 200, func(t *testing.T, seed uint64) {
		memnet.Bubble(t, func(t *testing.T) { slowHistory(t, seed) })
	})
}

package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/cubetest"
)

const stickyDisk = "ephemeral_disk { sticky = true }"

// stickyFiles returns the paths of the named file in all sticky disks of a node.
func stickyFiles(node *cubetest.Agent, name string) []string {
	paths, _ := filepath.Glob(filepath.Join(node.DataDir(), "client", "alloc", "*", "data", name))
	return paths
}

// withStickyData runs the job "queue" on n1, with a file in each disk. n2 is free.
func withStickyData(t *testing.T, source string, f func(u user, n1, n2 *cubetest.Agent)) {
	withCluster(t, 2, func(u user) {
		u.types(0, "node", "eligibility", "-disable", "n2")
		u.runs(0, source)
		u.types(0, "node", "eligibility", "-enable", "n2")
		for _, dir := range stickyFiles(u.c.Clients[0], "") {
			if err := os.WriteFile(filepath.Join(dir, "mail"), []byte("hello"), 0o600); err != nil {
				u.t.Fatal(err)
			}
		}
		f(u, u.c.Clients[0], u.c.Clients[1])
	})
}

func (u user) queueHasItsData() {
	u.t.Helper()
	a := u.c.Runs("queue", 1, 15*time.Minute)[0]
	files := append(stickyFiles(u.c.Clients[0], "mail"), stickyFiles(u.c.Clients[1], "mail")...)
	if len(files) != 1 || !strings.Contains(files[0], a.ID) {
		u.t.Fatalf("allocation %s is running, and the data is in %v", a.ID, files)
	}
}

func TestStickyDiskSurvivesHarmlessCommands(t *testing.T) {
	source := fakeTask("queue", stickyDisk)
	withStickyData(t, source, func(u user, _, _ *cubetest.Agent) {
		u.types(0, "task", "restart", "-accept-loss", "queue", "queue") // Consent alone discards nothing.
		u.types(0, "task", "scale", "queue", "0")
		u.types(0, "task", "scale", "queue", "1")
		u.runs(0, fakeTask("queue", stickyDisk, `config { start_error = "typo" }`), "-detach")
		u.waits(time.Minute)
		u.runs(0, source)
		u.types(0, "node", "drain", "n1")
		u.queueHasItsData()

		u.types(0, "task", "stop", "queue")
		u.waits(61 * time.Minute)
		u.runs(0, fakeTask("churn", `type = "batch"`, "count = 40", `config { run_for = "1s" }`,
			"resources {\ncpu = 0.01\nmemory = 16\n}"))
		u.waits(time.Minute)
		u.types(0, "node", "eligibility", "-enable", "n1")
		u.types(0, "node", "eligibility", "-disable", "n2")
		u.runs(0, source)
		u.queueHasItsData()
		u.types(0, "node", "remove", "n2")
	})
}

func TestStickyDiskOutlastsReschedules(t *testing.T) {
	source := fakeTask("queue", stickyDisk, "restart {\nattempts = 0\nmode = \"fail\"\n}",
		"reschedule {\ndelay = \"10s\"\nmax_delay = \"10s\"\n}")
	withStickyData(t, source, func(u user, n1, _ *cubetest.Agent) {
		u.types(0, "task", "stop", "queue") // A running instance would just wait for its node.
		n1.Crash()
		u.waits(time.Minute)
		u.runs(0, source, "-detach")
		u.waits(2 * time.Minute)
		u.types(0, "status", "queue")
		u.shows("= 0/1", "failed to fetch data", "to start empty")
		n1.Return()
		u.queueHasItsData()
	})
}

func TestStickyDiskMakesItsNodeCritical(t *testing.T) {
	withStickyData(t, fakeTask("queue", stickyDisk), func(u user, _, _ *cubetest.Agent) {
		u.waits(time.Minute)
		u.types(0, "cluster", "status")
		u.shows("queue[0]: its sticky disk is on that node")
	})
}

func TestStickyDiskStartsEmptyOnRequest(t *testing.T) {
	source := fakeTask("queue", stickyDisk, "count = 2")
	for why, lose := range map[string]func(user, *cubetest.Agent){
		"node n1 is down": func(_ user, n1 *cubetest.Agent) { n1.Crash() },
		"node n1 is no longer in the cluster": func(u user, _ *cubetest.Agent) {
			u.types(1, "node", "remove", "-force", "n1")
			u.complains("sticky disk would leave the cluster", "add -accept-loss queue")
			u.types(0, "node", "remove", "-force", "-accept-loss", "queue", "n1")
		},
		"the sticky disk is no longer there": func(u user, n1 *cubetest.Agent) {
			u.types(0, "task", "stop", "queue")
			for _, dir := range stickyFiles(n1, "") {
				if err := os.RemoveAll(dir); err != nil {
					u.t.Fatal(err)
				}
			}
			u.runs(0, source, "-detach")
		},
	} {
		t.Run(why, func(t *testing.T) {
			withStickyData(t, source, func(u user, n1, _ *cubetest.Agent) {
				lose(u, n1)
				u.waits(2 * time.Minute)
				u.types(0, "status", "queue")
				u.shows(why, "= 0/2")
				u.types(0, "task", "restart", "-detach", "-instance", "0", "-accept-loss", "queue", "queue")
				u.waits(time.Minute)
				u.types(0, "status", "queue")
				u.shows(why, "= 1/2")
				u.follows("to start empty, run")
				u.c.Runs("queue", 2, time.Minute)
				u.types(0, "task", "timeline", "queue")
				u.shows("starting with an empty sticky disk, without the data from node n1")
			})
		})
	}
}

func TestDiscardingAStickyDiskNeedsConsent(t *testing.T) {
	source := fakeTask("queue", stickyDisk, "count = 2")
	withStickyData(t, source, func(u user, _, _ *cubetest.Agent) {
		for _, next := range []string{
			fakeTask("queue", "ephemeral_disk {}", "count = 2"),
			fakeTask("queue", stickyDisk, "count = 1"),
			"job \"queue\" {\n" + fakeTask("renamed", stickyDisk, "count = 2") + "}",
		} {
			u.runs(1, next)
			u.complains("sticky disk on n1", "add -accept-loss queue")
		}
		u.types(1, "task", "stop", "-purge", "queue")
		u.complains("add -accept-loss queue")
		u.types(0, "task", "stop", "-purge", "-accept-loss", "queue", "queue")
		u.types(0, "node", "remove", "n1")
		u.runs(0, source)
	})
}

func TestDiskThatNeverMovesSaysThatItIsEmpty(t *testing.T) {
	source := fakeTask("queue", "ephemeral_disk {\nsticky = true\nmove = \"never\"\n}")
	withStickyData(t, source, func(u user, _, _ *cubetest.Agent) {
		u.types(0, "node", "drain", "n1")
		u.comesToShow("starting with an empty sticky disk", "task", "timeline", "queue")
		u.types(0, "task", "stop", "-purge", "queue")
	})
}

func TestStickyDiskIsGivenUpOnce(t *testing.T) {
	withStickyData(t, fakeTask("queue", stickyDisk, "count = 3"), func(u user, _, _ *cubetest.Agent) {
		u.types(0, "task", "scale", "-accept-loss", "queue", "queue", "2")
		u.types(0, "task", "scale", "queue", "0")
		u.types(1, "task", "scale", "queue", "1")
		u.complains("queue[1]")
		u.types(0, "task", "scale", "queue", "2")

		u.types(0, "task", "scale", "queue", "3") // The disk is in use again.
		u.types(0, "task", "scale", "queue", "0")
		u.types(1, "task", "scale", "queue", "2")
		u.complains("queue[2]")
	})
}

func TestReplacementReturnsToItsStickyDisk(t *testing.T) {
	withStickyData(t, fakeTask("queue", stickyDisk), func(u user, n1, _ *cubetest.Agent) {
		n1.Crash()
		u.waits(2 * time.Minute) // An instance waits on n2.
		u.types(0, "task", "scale", "queue", "0")
		n1.Return()
		u.waits(time.Minute)
		u.types(0, "task", "scale", "queue", "1")
		if u.queueHasItsData(); stickyFiles(n1, "mail") == nil {
			t.Error("the disk has moved for no reason")
		}
	})
}

func TestRestoreAsksBeforeItForgetsAStickyDisk(t *testing.T) {
	withStickyData(t, fakeTask("queue", stickyDisk), func(u user, _, _ *cubetest.Agent) {
		file := filepath.Join(t.TempDir(), "snapshot")
		u.types(0, "operator", "backup", "save", file)
		u.types(0, "node", "drain", "n1")
		u.types(1, "operator", "backup", "restore", "-yes", file)
		u.complains("sticky disk is on n2", "add -accept-loss queue")
	})
}

// The restored servers don't know the instance that has the disk. The node may have forgotten the one that they know.
func TestStickyDiskSurvivesARestore(t *testing.T) {
	for name, c := range map[string]struct {
		restarts int
		leaves   bool
	}{"stays": {1, false}, "leaves": {1, true}, "stays much later": {6, false}, "leaves much later": {6, true}} {
		t.Run(name, func(t *testing.T) {
			withStickyData(t, fakeTask("queue", stickyDisk), func(u user, _, _ *cubetest.Agent) {
				file := filepath.Join(t.TempDir(), "snapshot")
				if c.leaves {
					u.types(0, "node", "eligibility", "-disable", "n1")
				}
				u.types(0, "operator", "backup", "save", file)
				u.types(0, "node", "eligibility", "-enable", "n1")
				for range c.restarts {
					u.types(0, "task", "restart", "queue")
				}
				u.types(0, "operator", "backup", "restore", "-yes", file)
				u.waits(2 * time.Minute)
				u.c.Runs("queue", 1, time.Second)
				u.queueHasItsData()
				u.types(0, "task", "restart", "queue")
				u.queueHasItsData()
			})
		})
	}
}

func TestDrainWaitsForAStickyDiskThatFailsToMove(t *testing.T) {
	source := fakeTask("queue", stickyDisk, "restart {\nattempts = 0\nmode = \"fail\"\n}",
		"reschedule {\ndelay = \"10s\"\nmax_delay = \"10s\"\n}")
	withStickyData(t, source, func(u user, n1, _ *cubetest.Agent) {
		draining := func() bool {
			status, _, err := u.c.Up().NodeDrain(u.t.Context(), "n1", api.Query{})
			return err == nil && status.Drain.Active()
		}
		disk := stickyFiles(n1, "")[0]
		if err := os.Rename(disk, disk+".away"); err != nil {
			u.t.Fatal(err)
		}
		u.types(0, "node", "drain", "-detach", "n1")
		if u.waits(3 * time.Minute); !draining() {
			u.t.Fatal("the drain has ended without the disk")
		}
		if err := os.Rename(disk+".away", disk); err != nil {
			u.t.Fatal(err)
		}
		u.queueHasItsData()
		if u.waits(time.Minute); draining() {
			u.t.Error("the disk has moved, but the drain goes on")
		}
	})
}

func TestStoppedInstanceDoesNotSuggestStartingEmpty(t *testing.T) {
	withStickyData(t, fakeTask("queue", stickyDisk), func(u user, n1, _ *cubetest.Agent) {
		n1.Crash()
		u.waits(2 * time.Minute)
		u.types(0, "task", "scale", "queue", "0")
		u.types(0, "status", "queue")
		u.neverShows("to start empty")
	})
}

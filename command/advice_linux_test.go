package command

import (
	"context"
	"fmt"
	"regexp"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/test/tier"
)

func TestBatchJobGivesUp(t *testing.T) {
	tier.Slow(t)
	withCluster(t, 1, func(u user) {
		u.runs(2, fakeTask("migrate", batchType, exits3))
		u.shows(`Job "migrate" has failed`, "exit code 3", "To run it again: cube task restart migrate")
		u.neverShows("Cube will keep trying")
		u.idles(time.Hour)
		status, tries := u.job("migrate"), 0
		for _, a := range status.Allocations {
			tries += a.Restarts + 1
		}
		if status.Summary.Status != api.JobFailed || tries != 6 {
			u.t.Errorf("an hour later, the job is %s after %d tries", status.Summary.Status, tries)
		}
	})
}

// crash makes the first client's instances exit with an error, if they match.
func (u user) crash(match func(driver.Key) bool) {
	engine := u.c.Clients[0].Engine
	for _, owner := range engine.Owners() {
		for _, i := range engine.Instances(owner) {
			if match(i.Handle.Key) {
				engine.Kill(i.Handle.Key.Allocation, driver.Exit{Code: 1, FinishedAt: time.Now()})
			}
		}
	}
}

func anyInstance(driver.Key) bool { return true }

func TestAdviceOnFailedBatchJob(t *testing.T) {
	withCluster(t, 1, func(u user) {
		file := fakeTask("migrate", batchType, `config { run_for = "3s" }`)
		u.runs(0, file, "-detach")
		for range 60 {
			u.idles(time.Second)
			u.crash(anyInstance)
		}
		u.runs(2, file)
		u.follows("To run it again:")
		u.shows("is complete")
	})
}

func TestAdviceOnCompleteBatchJob(t *testing.T) {
	withCluster(t, 1, func(u user) {
		file := fakeTask("migrate", batchType, succeeds)
		u.runs(0, file)
		u.neverShows("To run it again")
		for _, flags := range [][]string{nil, {"-detach"}} {
			before := u.job("migrate").Allocations[0].ID
			u.runs(0, file, flags...)
			u.follows("nothing was run. To run it again:")
			u.shows("is complete")
			if a := u.job("migrate").Allocations[0]; a.ID == before || a.Phase != api.PhaseComplete {
				u.t.Errorf("the job did not run again: %+v", a)
			}
		}
	})
}

func TestBrokenRunDoesNotBlockCorrectedSchedule(t *testing.T) {
	for name, fault := range map[string]string{
		"crash loop": exits3 + "\nrestart { attempts = -1 }",
		"no room":    `resources { memory = "900GiB" }`,
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 1, func(u user) {
				u.runs(0, fakeTask("backup", batchType, nightly, fault))
				u.types(2, "task", "dispatch", "-timeout=1m", "backup")
				u.runs(0, fakeTask("backup", batchType, nightly, succeeds))
				u.shows("it is failing, and it uses an older version")
				u.types(0, "task", "dispatch", "backup")
			})
		})
	}
}

// A run that only starts to fail after the correction must not block the schedule either.
func TestRunBreaksAfterCorrection(t *testing.T) {
	withCluster(t, 1, func(u user) {
		const often = `periodic { crons = ["*/5 * * * *"] }`
		u.runs(0, fakeTask("backup", batchType, often, "restart { attempts = -1 }",
			"config {\nrun_for = \"30s\"\nexit_code = 3\n}"))
		u.types(2, "task", "dispatch", "-timeout=10s", "backup")
		u.runs(0, fakeTask("backup", batchType, often, succeeds))
		u.neverShows("Stopping run")
		u.idles(11 * time.Minute)
		if counts := u.job("backup").Launches.Counts; counts[api.JobComplete] == 0 || counts[api.JobDead] != 1 {
			u.t.Errorf("runs: %v", counts)
		}
	})
}

// Cube can't tell a run that hangs from one that is busy, so the user decides.
func TestAdviceOnHangingRun(t *testing.T) {
	withCluster(t, 1, func(u user) {
		for _, refused := range []bool{false, true} {
			u.runs(0, fakeTask("backup", batchType, nightly))
			u.types(2, "task", "dispatch", "-timeout=1m", "backup")
			u.runs(0, fakeTask("backup", batchType, nightly, succeeds))
			words := "If it is stuck, run"
			if refused {
				u.types(1, "task", "dispatch", "backup")
				words = "Wait for it, or run"
			}
			u.follows(words)
			u.types(0, "task", "dispatch", "backup")
		}
	})
}

func TestFailedRunIsAProblemUntilALaterOneCompletes(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, fakeTask("backup", batchType, nightly, exits3))
		u.types(2, "task", "dispatch", "backup")
		u.shows("has failed")
		u.comesToShow("code 3", "cluster", "status")
		u.runs(0, fakeTask("backup", batchType, nightly, succeeds))
		u.types(0, "task", "dispatch", "backup")
		u.idles(time.Minute)
		u.types(0, "cluster", "status")
		u.neverShows("code 3")
	})
}

func TestPurgeStopsRuns(t *testing.T) {
	withCluster(t, 1, func(u user) {
		start := func() {
			u.runs(0, fakeTask("backup", batchType,
				hclBlock("periodic", `crons = ["30 2 * * *"]`, "prohibit_overlap = false")))
			u.types(0, "task", "dispatch", "-detach", "backup")
			u.types(2, "task", "dispatch", "-timeout=10s", "backup")
		}
		left := func(ctx context.Context) error {
			jobs, _, err := u.c.Up().ListJobs(ctx, api.Query{})
			if n := u.c.Clients[0].Instances(); err == nil && len(jobs)+n > 0 {
				return fmt.Errorf("%d jobs and %d instances are left", len(jobs), n)
			}
			return err
		}
		start()
		u.types(0, "task", "stop", "-purge", "backup")
		if err := left(u.t.Context()); err != nil {
			u.t.Error(err)
		}

		start()
		u.types(0, "task", "stop", "backup")
		if n := u.c.Clients[0].Instances(); n != 2 {
			u.t.Errorf("a plain stop left %d of 2 runs", n)
		}
		if err := u.c.Up().PurgeJob(u.t.Context(), "backup", api.WriteMeta{}); err != nil {
			u.t.Fatal(err)
		}
		u.c.Eventually("a purge through the API stops the runs too", 10*time.Minute, left)
	})
}

func TestAdviceWhileClientWaits(t *testing.T) {
	withCluster(t, 0, func(u user) {
		client := u.c.AddRemoteClient()
		u.comesToShow("waiting to join", "node", "status")
		u.neverShows(client.Name) // A stranger could choose it.
		u.runs(2, fakeTask("web"))
		u.shows("run 'cube node accept' with the code that its agent shows")
		u.neverShows("Start a client")
		codes := regexp.MustCompile(`cube node accept (\S+)`).FindAllStringSubmatch(client.Output(), -1)
		u.types(0, "node", "accept", codes[len(codes)-1][1])
		u.c.Runs("web", 1, time.Minute)
	})
}

func TestAdviceOnNodeLoss(t *testing.T) {
	withCluster(t, 2, func(u user) {
		u.types(0, "volume", "create", "-node", "n1", "data")
		u.runs(0, fakeTask("db", `volume "data" { destination = "/data" }`))
		u.comesToShow("db stops, and it can't run elsewhere", "cluster", "status")
		u.comesToShow("db[0] keeps its data in volume data", "operator", "doctor")
		u.neverShows("Add a node")
	})
}

func TestRunWaitsForSlowStart(t *testing.T) {
	for _, kind := range []string{"service", "system"} {
		withCluster(t, 1, func(u user) {
			up := make(chan struct{})
			time.AfterFunc(90*time.Second, func() { close(up) })
			u.c.Clients[0].Engine.Hang(func(op string, _ driver.Key) <-chan struct{} {
				if op == "exec" {
					return up
				}
				return nil
			})
			u.runs(0, fakeTask("slow", fmt.Sprintf("type = %q", kind),
				"check \"up\" {\ntype = \"exec\"\ncommand = [\"echo\"]\n}"))
			u.shows("slow[0] may still be starting", "1 of 1 instances healthy")
		})
	}
}

func TestAdviceOnBadSecret(t *testing.T) {
	withCluster(t, 1, func(u user) {
		set := func(wantCode int, value string, flags ...string) {
			u.stdin.WriteString(value)
			u.types(wantCode, append(append([]string{"secret", "set"}, flags...), "password")...)
		}
		set(0, "first")
		u.runs(0, "job \"shop\" {\n"+fakeTask("web", `env = { P = secret("password") }`)+fakeTask("cache")+"}")
		u.crash(anyInstance)
		u.idles(time.Minute)
		set(0, "second")
		u.neverShows("new value")

		known := map[api.ID]bool{}
		u.crash(func(k driver.Key) bool { known[k.Allocation] = true; return false })
		for i := range 10 {
			time.AfterFunc(time.Duration(2*i+1)*time.Second, func() {
				u.crash(func(k driver.Key) bool { return !known[k.Allocation] })
			})
		}
		set(2, "wrong", "-timeout=20s")
		u.shows(`Job "shop" is failing with the new value`)
		u.follows("press Ctrl-C and run:")
		u.shows("2 of 2 instances running")
	})
}

func TestAdviceOnDrainingDatabase(t *testing.T) {
	tier.Slow(t)
	withCluster(t, 2, func(u user) {
		u.types(0, "volume", "create", "-node", "n1", "data")
		u.runs(0, fakeTask("db", `volume "data" { destination = "/data" }`))
		u.types(0, "node", "eligibility", "-disable", "n2")
		u.runs(0, fakeTask("web"))
		u.types(0, "node", "eligibility", "-enable", "n2")
		db := u.job("db").Allocations[0]

		time.AfterFunc(time.Minute, u.interrupt)
		u.types(0, "node", "drain", "n1")
		u.meta.Interrupt = context.WithCancel
		u.follows("press Ctrl-C and run:")
		u.shows("You can reboot the machine now")
		u.idles(2 * api.DefaultDrainDeadline)
		if now := u.c.Runs("db", 1, 0)[0]; now.ID != db.ID || u.c.Runs("web", 1, 0)[0].NodeName != "n2" {
			u.t.Errorf("db must stay and web must move, got %+v", now)
		}

		machine := u.c.Clients[0]
		if err := machine.Stop(); err != nil {
			u.t.Fatal(err)
		}
		machine.Start()
		u.idles(time.Minute)
		u.types(0, "node", "status")
		u.shows("drained") // restarting the agent is no reboot

		machine.Crash()
		u.crash(anyInstance)
		u.idles(3 * time.Minute)
		machine.Return()
		u.c.Runs("db", 1, time.Minute)
		u.types(0, "node", "status")
		u.neverShows("drain")
		u.neverShows("ineligible")
	})
}

// Not even a forced drain for a reboot stops a database.
func TestForcedDrainForReboot(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.types(0, "volume", "create", "-node", "n1", "data")
		u.runs(0, fakeTask("db", `volume "data" { destination = "/data" }`)+fakeTask("web"))
		u.types(0, "node", "drain", "-reboot", "-force", "n1")
		u.c.Runs("web", 0, time.Minute)
		u.c.Runs("db", 1, 0)
	})
}

func TestRebootOfTheOnlyMachine(t *testing.T) {
	tier.Slow(t)
	withCluster(t, 1, func(u user) {
		u.runs(0, fakeTask("web", "count = 2"))
		time.AfterFunc(15*time.Second, u.interrupt)
		u.types(0, "node", "drain", "-reboot", "n1")
		u.shows("you can reboot it now")
		u.c.Clients[0].Crash()
		u.crash(anyInstance)
		u.c.Clients[0].Return()
		u.idles(2 * api.DefaultDrainDeadline)
		u.c.Runs("web", 2, 0)
	})
}

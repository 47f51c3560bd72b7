package cubetest

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

const (
	shopRoute = "port \"http\" { at = 80 }\nroute \"shop.test\" { tls = \"off\" }"
	sqlPort   = `port "sql" { at = 5432 }`
)

// preferring keeps a task on a node, for as long as that works.
func preferring(node string) string {
	return fmt.Sprintf("affinity {\nattribute = \"node.name\"\nvalue = %q\nweight = 100\n}", node)
}

// forecastFor returns what the caller learns about the loss of a machine.
func forecastFor(t *testing.T, caller api.StatusReader, name string) api.MachineLoss {
	t.Helper()
	status, _, err := caller.ClusterStatus(t.Context(), api.Query{})
	if err != nil {
		t.Fatal(err)
	}
	all := status.IfMachineDies.Machines
	i := slices.IndexFunc(all, func(m api.MachineLoss) bool { return m.Name == name })
	if i < 0 {
		t.Fatalf("the forecast has no machine %s: %+v", name, all)
	}
	return all[i]
}

// TestForecastOfALoss runs something on b1, and then cuts its power. Each task must do what the forecast has said.
func TestForecastOfALoss(t *testing.T) {
	tier.Slow(t)
	const noBackup = " loses everything: there is no good backup."
	byHand := func(job string) string {
		return job + " needs a person, because it has no failover {} block. data_" + job + noBackup
	}
	onB1, everywhere := preferring("b1"), "count = 3"
	otherRoute := strings.Replace(shopRoute, "shop.test", "other.test", 1)
	tests := []struct{ name, file, want string }{
		{"a site on all machines", fakeTask("web", shopRoute, everywhere), "No task stops."},
		{"a site on one machine", fakeTask("web", shopRoute, onB1), "shop.test stops until web restarts elsewhere."},
		{"a worker", fakeTask("worker", onB1), "No site is known to stop. worker stops until it restarts elsewhere."},
		{"a site that can't leave",
			fakeTask("web", shopRoute, "constraint {\nattribute = \"node.name\"\nvalue = \"b1\"\n}"),
			"shop.test stops, and web can't run elsewhere: constraint node.name = b1."},
		{"a database that the site depends on",
			jobOfTasks(fakeTask("web", shopRoute, everywhere, `depends_on "db" {}`),
				fakeTask("db", sqlPort, databaseVolume, onB1)),
			"shop.test stops until you run 'cube node recover b1'. " + byHand("shop")},
		{"a worker that depends on its database",
			jobOfTasks(fakeTask("worker", onB1, `depends_on "db" {}`), fakeTask("db", databaseVolume, onB1)),
			"No site is known to stop. shop/db stops until you run 'cube node recover b1'. " +
				"shop/worker stops until it restarts elsewhere. " + byHand("shop")},
		{"a cache that the site seems to call",
			jobOfTasks(fakeTask("web", shopRoute, everywhere), fakeTask("cache", sqlPort, onB1)),
			"shop.test may stop until shop/cache restarts elsewhere."},
		{"a database in a job of its own",
			fakeTask("web", shopRoute, onB1) + fakeTask("db", sqlPort, databaseVolume, onB1),
			"shop.test may stop until you run 'cube node recover b1'. " +
				"shop.test stops until web restarts elsewhere. " + byHand("db")},
		{"a database beside another site",
			fakeTask("web", shopRoute, everywhere, `env = { DATABASE_URL = "postgres://db.shop/orders" }`) +
				jobOfTasks(fakeTask("db", sqlPort, databaseVolume, onB1), fakeTask("admin", otherRoute, everywhere)),
			"other.test, shop.test may stop until you run 'cube node recover b1'. " + byHand("shop")},
		{"a site that another one calls",
			fakeTask("web", shopRoute, everywhere, `env = { API = "http://api" }`) + fakeTask("api", otherRoute, onB1),
			"other.test stops until api restarts elsewhere. shop.test may stop until api restarts elsewhere."},
		{"a database that is closed to the site",
			fakeTask("web", shopRoute, everywhere) +
				fakeTask("db", "port \"sql\" {\nat = 5432\nallow = []\n}", databaseVolume, onB1),
			"No site is known to stop. db stops until you run 'cube node recover b1'. " + byHand("db")},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				c := NewBoth(t, 3, 0)
				c.NodesReady(3, time.Minute)
				c.Submit(test.file)
				time.Sleep(time.Minute)
				forecast := forecastFor(t, c.Up(), "b1")
				if got := strings.Join(forecast.Lines, " "); got != test.want {
					t.Errorf("got  %s\nwant %s", got, test.want)
				}
				c.Servers[0].Crash()
				time.Sleep(5 * time.Minute)
				for _, o := range forecast.Outages {
					status, _, err := c.Up().Job(t.Context(), o.Job, api.Query{})
					c.Servers[1].check(err)
					runs := slices.ContainsFunc(status.Allocations, func(a *api.Allocation) bool {
						return a.Task == o.Task && a.Phase == api.PhaseRunning
					})
					if runs != (o.Outcome == api.LossRestarts) {
						t.Errorf("the forecast says %+v, but whether it runs is %t", o, runs)
					}
				}
			})
		})
	}
}

// TestForecastOfEachKindOfApp checks that the command which the forecast names gets the database back.
func TestForecastOfEachKindOfApp(t *testing.T) {
	tier.Slow(t)
	for name, option := range map[string]func(*operator){
		"a Compose project":       variety{compose: true, postgres: true}.apply,
		"tasks that run together": variety{together: true, postgres: true}.apply,
		"a configured directory":  func(o *operator) { o.hosts, o.postgres = []string{"n1"}, true },
	} {
		t.Run(name, func(t *testing.T) {
			withOperator(t, 1, func(o *operator) {
				db := o.apps[0]
				o.consents = true
				o.pause(90)
				home := o.dataOf(db).machine
				forecast := forecastFor(o.t, o.Up(), home)
				if forecast.Outcome != api.LossCommand || forecast.Data[0].AtMost != api.MaxLogLag {
					o.t.Fatalf("got %+v", forecast)
				}
				o.lose(o.named(home))
				o.must(strings.TrimPrefix(forecast.Recover, "cube "))
				if !db.settled || o.dataOf(db).machine == home {
					t.Errorf("the database is not back after %q", forecast.Lines)
				}
			}, option)
		})
	}
}

func TestForecastCountsTheServers(t *testing.T) {
	for servers, want := range map[int]string{
		1: "Everything stops: it is the only machine. It is the only server, and the cluster has no backup",
		2: "The servers lose their majority",
	} {
		memnet.Bubble(t, func(t *testing.T) {
			c := NewBoth(t, servers, 0)
			c.NodesReady(servers, time.Minute)
			forecast := forecastFor(t, c.Up(), "b1")
			if got := strings.Join(forecast.Lines, " "); !strings.Contains(got, want) {
				t.Errorf("with %d servers, got %q", servers, got)
			}
		})
	}
	memnet.Bubble(t, func(t *testing.T) {
		c := NewBoth(t, 3, 0)
		c.NodesReady(3, time.Minute)
		c.Servers[0].Crash()
		time.Sleep(time.Minute)
		if forecast := forecastFor(t, c.Up(), "b2"); forecast.Servers != api.ServersMinority {
			t.Errorf("with two of three servers, got %+v", forecast)
		}
	})
}

// lossAnswers returns what the forecast, the simulation and the doctor say about the loss of a node.
func lossAnswers(t *testing.T, c *Cluster, node string) (forecast string, sim *api.Simulation, doctor string) {
	t.Helper()
	sim, _, err := c.Up().Simulate(t.Context(), api.SimulationRequest{Changes: []api.Assumption{{NodeDown: node}}},
		api.Query{})
	if err != nil {
		t.Fatal(err)
	}
	report, err := c.Up().Diagnose(t.Context(), api.DoctorRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range report.Findings {
		for _, s := range f.Subjects {
			if s.Name == node {
				doctor += f.Summary + ": " + s.Detail + "\n"
			}
		}
	}
	return strings.Join(forecastFor(t, c.Up(), node).Lines, " "), sim, doctor
}

func TestAllAnswersCountTheMajority(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := NewBoth(t, 3, 0)
		c.NodesReady(3, time.Minute)
		c.Submit(fakeTask("web", preferring("b3")))
		c.Runs("web", 1, time.Minute)
		check := func(when string, lost bool) {
			forecast, sim, doctor := lossAnswers(t, c, "b3")
			for _, answer := range []string{forecast, strings.Join(sim.Notes, " "), doctor} {
				if strings.Contains(answer, "majority") != lost {
					t.Errorf("%s, got %q", when, answer)
				}
			}
			if sim.Fits() == lost || strings.HasPrefix(sim.Summary, "Nothing would move") != lost {
				t.Errorf("%s, the simulation says %q", when, sim.Summary)
			}
		}
		check("with three servers", false)
		for line, want := range map[string]string{
			"node-down b2 node-down b3":              "The servers lose their majority",
			"node-down b1 node-down b2 node-down b3": "No server is left, and the cluster has no backup",
			"node-down b3 node-down b3 drain b2":     "Everything would fit",
		} {
			if s := (&operator{Cluster: c}).cube("sim " + line); !strings.Contains(s.out, want) {
				t.Errorf("cube sim %s:\n%s%s", line, s.out, s.err)
			}
		}
		c.Servers[0].Crash()
		c.Eventually("a leader has noticed the crash", time.Minute, func(ctx context.Context) error {
			status, _, err := c.Up().ClusterStatus(ctx, api.Query{})
			if err == nil && (status.Healthy != 2 || status.Nodes.Down != 1) {
				return fmt.Errorf("got %+v", status)
			}
			return err
		})
		check("with two of three servers", true)
	})
}

// TestAllAnswersCountTheRoom has jobs with a volume on either side of the one that lacks room, because the scheduler
// takes them by name.
func TestAllAnswersCountTheRoom(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 3)
		c.NodesReady(3, time.Minute)
		node, _, err := c.Up().Node(t.Context(), "n1", api.Query{})
		c.Servers[0].check(err)
		c.Submit(fakeTask("archive", databaseVolume, preferring("n1")))
		c.Submit(fakeTask("files", databaseVolume, preferring("n2")))
		c.Submit(fakeTask("fat", "count = 3", fmt.Sprintf("resources { memory = %d }", node.Resources.Memory*6/10)))
		c.Runs("archive", 1, time.Minute)
		c.Runs("files", 1, time.Minute)
		c.Runs("fat", 3, time.Minute)
		for _, name := range []string{"n1", "n2", "n3"} {
			forecast, sim, doctor := lossAnswers(t, c, name)
			if !regexp.MustCompile(`fat\[\d] can't run elsewhere: not enough memory`).MatchString(forecast) {
				t.Errorf("the forecast for %s is %q", name, forecast)
			}
			lacksRoom := func(j api.JobOutcome) bool { return j.Name == "fat" && j.Tasks[0].Missing == 1 }
			if !slices.ContainsFunc(sim.Jobs, lacksRoom) {
				t.Errorf("the simulation for %s has %+v", name, sim.Jobs)
			}
			if !strings.Contains(doctor, "instances that would not fit: 1, such as fat[") {
				t.Errorf("the doctor says about %s: %s", name, doctor)
			}
		}
	})
}

func TestRoutesSayWhatTheProblemsSay(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 2)
		c.NodesReady(2, time.Minute)
		c.Submit(jobOfTasks(fakeTask("web", shopRoute, preferring("n2"), `depends_on "db" {}`),
			fakeTask("db", sqlPort, databaseVolume, preferring("n1"))))
		c.Runs("shop", 2, time.Minute)
		wait := func(want api.SiteTrouble) {
			c.Eventually(fmt.Sprintf("the trouble is %q", want), 5*time.Minute, func(ctx context.Context) error {
				routes, _, err := c.Up().ListRoutes(ctx, api.Query{})
				if err == nil && (routes[0].Trouble != want || routes[0].Counts.Healthy != 1) {
					return fmt.Errorf("got %+v", routes[0])
				}
				return err
			})
		}
		wait("")
		c.Clients[0].Crash()
		wait(api.SiteDegraded)
		if got := (&operator{Cluster: c}).cube("route").out; !strings.Contains(got, "degraded") {
			t.Errorf("got:\n%s", got)
		}
	})
}

func TestForecastOnlyCountsOnABackupThatExists(t *testing.T) {
	for store, want := range map[string]api.ServerLoss{
		t.TempDir():       api.ServersAtRisk,
		"/dev/null/store": api.ServersGone,
	} {
		memnet.Bubble(t, func(t *testing.T) {
			c := NewBoth(t, 1, 0)
			c.NodesReady(1, time.Minute)
			c.Leader().Configure(api.Settings{Backups: []api.BackupStore{{To: store, Every: "24h", Keep: new(3)}}})
			time.Sleep(10 * time.Minute)
			if forecast := forecastFor(t, c.Up(), "b1"); forecast.Servers != want {
				t.Errorf("with the store %s, got %q", store, forecast.Lines)
			}
		})
	}
}

func TestLogIsNotCurrentWithoutALeader(t *testing.T) {
	tier.Slow(t)
	withOperator(t, 1, func(o *operator) {
		o.pause(90)
		o.shows("volume list", "continuous")
		o.shows("volume list -json", `"State": "continuous"`)
		o.Servers[0].Crash()
		o.Servers[1].Crash()
		o.pause(60)
		o.shows("volume list -json", `"State": "unknown"`)
		if got := o.cube("volume status " + o.apps[0].volume).out; !strings.Contains(got, "nothing is stored while") ||
			strings.Contains(got, "continuous") {
			t.Errorf("got:\n%s", got)
		}
	}, variety{postgres: true}.apply, func(o *operator) { o.minServers = 3 })
}

func TestForecastOnlyHasWhatTheCallerSees(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 2)
		c.NodesReady(2, time.Minute)
		c.Submit(fakeTask("db", shopRoute, databaseVolume, preferring("n1")))
		time.Sleep(time.Minute)
		if own := forecastFor(t, c.ViewerOf("default"), "n1"); len(own.Outages) != 1 || len(own.Data) != 1 {
			t.Errorf("its own team gets %+v", own)
		}
		other := forecastFor(t, c.ViewerOf("billing"), "n1")
		if other.Outcome != api.LossHarmless || !slices.Equal(other.Lines, []string{"No task stops."}) {
			t.Errorf("another team gets %+v", other)
		}
	})
}

func TestForecastSumsUpALargeCluster(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 10)
		c.NodesReady(10, time.Minute)
		for i := 1; i <= 4; i++ {
			c.Submit(fakeTask(fmt.Sprint("worker", i), preferring(fmt.Sprint("n", i))))
		}
		c.Submit(fakeTask("db", databaseVolume, preferring("n9")))
		time.Sleep(time.Minute)
		got := strings.Join(strings.Fields((&operator{Cluster: c}).cube("cluster status").out), " ")
		for _, want := range []string{"n1 No site is known to stop. worker1 stops", "'cube node recover n9'", "only server",
			"not listed, 3 would stop a task until it restarts elsewhere, 5 would stop nothing."} {
			if !strings.Contains(got, want) {
				t.Errorf("want %q in: %s", want, got)
			}
		}
	})
}

func TestScreensSayUnknownWithoutALeader(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := NewBoth(t, 3, 0)
		c.NodesReady(3, time.Minute)
		c.Submit(fakeTask("web", shopRoute, databaseVolume, preferring("b1")))
		time.Sleep(time.Minute)
		instances, _, err := c.Up().ListAllocations(t.Context(), api.Query{})
		c.Servers[0].check(err)
		c.Servers[0].Crash()
		c.Servers[1].Crash()
		time.Sleep(time.Minute)

		claim := regexp.MustCompile(`\b(running|ready)\b|1/1|not affected`)
		for _, line := range []string{"status", "status web", "node status", "node status b1", "cluster status",
			"alloc status", "alloc status " + instances[0].ID, "route", "service", "service web",
			"volume status data_web"} {
			s := (&operator{Cluster: c}).cube(line)
			now, _, _ := strings.Cut(s.out, "Recent events") // Those are in the past.
			if s.code != 0 || !strings.Contains(now, "unknown") || claim.MatchString(now) {
				t.Errorf("cube %s:\n%s%s", line, s.out, s.err)
			}
		}
	})
}

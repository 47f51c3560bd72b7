package cubetest

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
	"cube/client/network/edge/table"
	"cube/internal/model"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

const (
	tiny       = "resources {\n cpu = 0.01\n memory = 16\n}"
	crashLoops = "config {\n run_for = \"1s\"\n exit_code = 3\n}"
)

// onCall gives the cluster the webhook "ops", with nothing but its URL, and a heartbeat to "beat".
func (c *Cluster) onCall() *chatServer {
	chat := c.startChat()
	c.Leader().Configure(api.Settings{Webhooks: opsWebhook(),
		Heartbeat: &api.Heartbeat{URL: api.Credential(webhookURL("beat"))}})
	return chat
}

// beatsIn lets time pass, and returns the number of heartbeats in it.
func (s *chatServer) beatsIn(d time.Duration) int {
	before := len(s.received("beat"))
	time.Sleep(d)
	return len(s.received("beat")) - before
}

// shopCluster has machines that are each a server and a client. The first is the edge, and the last has the database of
// the job "shop", whose site has visitors.
func shopCluster(t *testing.T, machines int) (*Cluster, *chatServer) {
	c, dir := newCluster(t), t.TempDir()
	for i := 1; i <= machines; i++ {
		a := c.agent(dir, fmt.Sprint("m", i), fmt.Sprint("10.0.0.", i))
		c.enableServer(a, machines)
		a.enableClient()
		c.Servers = append(c.Servers, a)
		c.Clients = append(c.Clients, a)
	}
	c.start()
	c.NodesReady(machines, time.Minute)
	edge, last := c.makeEdge(c.Clients[0]), c.Clients[machines-1]
	c.NodesReady(machines, time.Minute)
	c.Submit(shopJob(last.Name, 1, ""))
	time.Sleep(time.Minute)
	edge.visit("/", time.Second, func(b *table.Backend) api.RequestOutcome {
		if b == nil {
			return api.OutcomeNoInstance
		} else if _, running := last.Engine.Count(); running == 0 {
			return api.OutcomeError
		}
		return api.OutcomeServed
	})
	return c, c.onCall()
}

func onNode(name string) string {
	return fmt.Sprintf("constraint {\n attribute = \"node.name\"\n value = %q\n}", name)
}

func shopJob(database string, version int, worker string) string {
	return fmt.Sprintf("job \"shop\" {\n%s\n%s%s}",
		routedTask("web", 2, fmt.Sprintf("%s\nenv = { V = \"%d\" }\ndepends_on \"db\" {}", tiny, version)),
		fakeTask("db", tiny, writesToVolume, onNode(database)), fakeTask("worker", tiny, worker))
}

func (a *Agent) powerOff() {
	a.Crash()
	a.Engine.Crash()
}

func (a *Agent) powerOn() {
	a.Engine.Recover()
	a.Return()
}

// crashTask kills the instances of a task.
func (c *Cluster) crashTask(job, task string) {
	for row := range c.Leader().current.Load().Server().Replica.Snapshot().JobRows(job) {
		for _, a := range c.Clients {
			if row.Task == task {
				a.Engine.Kill(row.ID, driver.Exit{Code: 1})
			}
		}
	}
}

func TestDeadMachineIsOneProblem(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := shopCluster(t, 3)
		c.Clients[2].powerOff()
		const alarm = "Error: Requests to web.example.com probably fail: a task that they need is down\nCause: m3: Node is"
		text := chat.accepts("ops", time.Minute, alarm)[0].Text
		if strings.Count(text, "\n") > 4 || !strings.Contains(text, "'cube node recover m3'") {
			t.Errorf("the message is too long, or lacks the command:\n%s", text)
		}
		const dead = "node-down m3 (server-down m3, not-placed shop, route-failing shop, data-unreachable data_shop)"
		var p api.Problem
		// The first count may include requests from before the outage.
		c.Eventually("the impact", 2*time.Minute, func(context.Context) error {
			p = c.listsProblems(time.Minute, dead)[0]
			if p.Impact != "web.example.com is down." || p.Since.IsZero() {
				time.Sleep(time.Second)
				return fmt.Errorf("got %+v", p)
			}
			return nil
		})

		// The worker is in the same job, but doesn't depend on the database.
		for range 2 {
			c.crashTask("shop", "worker")
			time.Sleep(20 * time.Second)
		}
		c.listsProblems(0, dead, "crashing shop")
		want := []string{alarm, "Job shop: ", "Error: shop: 1 of 1 worker instance crashing", "Resolved"}
		chat.accepts("ops", 2*time.Minute, want...)

		c.Clients[2].powerOn()
		time.Sleep(4 * time.Minute)
		if got := chat.accepts("ops", 0, append(want, "Resolved")...); got[4].Problems[0].ID != p.ID ||
			!strings.Contains(got[4].Text, "web.example.com is back") {
			t.Errorf("got %q", got)
		}
	})
}

func TestOlderFailureIsNoConsequence(t *testing.T) {
	withSite(t, 1, func(t *testing.T, s *site) {
		s.errors[1].Store(100)
		time.Sleep(3 * time.Minute)
		s.Clients[0].Crash()
		s.listsProblems(3*time.Minute, "route-failing web", "node-down n1 (not-placed web)")
	})
}

func TestProblemOutlivesItsLeader(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 1)
		c.NodesReady(1, time.Minute)
		chat := c.onCall()
		chat.setFault("ops", respondWith(http.StatusBadGateway))
		c.Submit(fakeTask("passing", `config { start_error = "no such file" }`))
		time.Sleep(10 * time.Second)
		c.Submit(fakeTask("passing"))
		c.Submit(fakeTask("big", "resources { memory = 4000000 }"))
		time.Sleep(2 * time.Minute)
		since := c.listsProblems(0, "not-placed big", "webhook "+c.Leader().Name)[0].Since

		old := c.Leader()
		old.Crash()
		chat.setFault("ops", nil)
		old.Return()
		time.Sleep(3 * time.Minute)
		chat.accepts("ops", 0, "Error: passing", "Resolved", "Error: big")
		if got := c.listsProblems(0, "not-placed big")[0].Since; !got.Equal(since) {
			t.Errorf("the problem began at %s, and now at %s", since, got)
		}
	})
}

func TestFlappingIsFolded(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 1, map[string]string{"web": ""})
		chat := c.onCall()
		for range 7 {
			c.crashTask("web", "web")
			time.Sleep(3 * time.Minute)
		}
		want := []string{"Job web: web[0] restarted", "Error", "Resolved", "Error", "Resolved", "Error"}
		chat.accepts("ops", 0, want...)
		time.Sleep(30 * time.Minute)
		got := chat.accepts("ops", 0, append(want, "Resolved")...)
		if !strings.Contains(got[5].Text, "keeps coming back") || !strings.Contains(got[6].Text, "come back 5 times") {
			t.Errorf("got %q", got)
		}
	})
}

func TestStormSilencesNoOtherJob(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := newNotifyCluster(t, 1, func(a *Agent) { a.addWebhook(problemsOnly("ops")) })
		for i := range 20 {
			c.Submit(fakeTask(fmt.Sprint("loop", i), tiny, crashLoops))
			time.Sleep(time.Second)
		}
		mentions := func(name string) (n int) {
			for _, m := range chat.received("ops") {
				n += strings.Count(fmt.Sprint(m.Problems), " "+name)
			}
			return n
		}
		c.Submit(fakeTask("db", tiny, crashLoops, `namespace = "shop"`))
		time.Sleep(15 * time.Second)
		if mentions("shop:db") != 1 {
			t.Errorf("another namespace has to wait: %q", chat.received("ops"))
		}
		time.Sleep(2 * time.Minute)
		if got := chat.received("ops"); len(got) > 7 || mentions("loop") != 20 {
			t.Errorf("got %q", got)
		}
	})
}

func TestHeartbeatStopsWhileAnErrorIsUnheard(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 1, nil)
		chat := c.onCall()
		chat.setFault("ops", respondWith(http.StatusBadGateway))
		c.Submit(fakeTask("big", "resources { memory = 4000000 }"))
		if n := chat.beatsIn(9*time.Minute + time.Second); n < 9 || n > 10 {
			t.Errorf("got %d heartbeats in nine minutes", n)
		}
		c.Submit(fakeTask("big")) // The message must still arrive.
		time.Sleep(2 * time.Minute)
		beats, s := len(chat.received("beat")), c.Servers[0]
		s.check(s.Stop())
		s.Start()
		c.hasProblem(c.Leader(), "The heartbeat has stopped", "has reached no webhook")
		time.Sleep(2 * time.Minute)
		if n := len(chat.received("beat")) - beats; n != 0 {
			t.Errorf("got %d heartbeats although nobody has heard of an error", n)
		}
		chat.setFault("ops", nil)
		if chat.beatsIn(4*time.Minute) == 0 {
			t.Error("the heartbeat has not resumed")
		}
	})
}

func TestHeartbeatStopsForAnErrorWithoutAWebhook(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 0)
		chat := c.startChat()
		c.Leader().Configure(api.Settings{Heartbeat: &api.Heartbeat{URL: api.Credential(webhookURL("beat"))}})
		c.Submit(fakeTask("web"))
		if before, after := chat.beatsIn(11*time.Minute), chat.beatsIn(3*time.Minute); before < 10 || after > 0 {
			t.Errorf("got %d heartbeats, and then %d", before, after)
		}
	})
}

func TestDrillCallsNobody(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		production := New(t, 1, 0)
		production.onCall()
		production.Submit(fakeTask("web"))
		drill := New(t, 1, 0)
		chat := drill.startChat()
		saveSnapshot(t, production).restore(t, drill)
		if n := chat.beatsIn(3 * time.Minute); n > 0 || len(chat.received("ops")) > 0 {
			t.Errorf("got %d heartbeats and the messages %q", n, chat.received("ops"))
		}
		drill.resume()
		if chat.beatsIn(2*time.Minute) == 0 {
			t.Error("the resumed cluster has no heartbeat")
		}
		chat.accepts("ops", 0, "Error: web")
	})
}

func TestVolumeWithoutAStoreIsAProblem(t *testing.T) {
	databaseStage()(t, func(s *scene) {
		a := administrator{s.operator, s.chat}
		s.succeeds("settings apply -accept-loss " + s.store() + " " + a.save("cluster.hcl", `notify "ops" {}`))
		s.listsProblems(time.Minute, "no-backup-store db-data_db")
	})
}

func TestDoctorsErrorsNeedNoDoctor(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, faults := newDoctorCluster(t)
		chat, sick := c.onCall(), c.Clients[1]
		faults.set(sick, func(_ context.Context, f *model.HostFacts) { f.WriteError = "read-only file system" })
		const opened = "Error: m4: Data directory is not writable"
		chat.accepts("ops", 70*time.Second, opened)
		if got := c.problemsOf(c.WithRole(api.RoleViewer, "shop")); len(got) > 0 {
			t.Errorf("a team sees %q", got)
		}
		faults.set(sick, func(ctx context.Context, _ *model.HostFacts) { <-ctx.Done() })
		time.Sleep(2 * time.Minute)
		c.listsProblems(0, "data-dir m4") // Silence is no repair.
		faults.byName.Clear()
		chat.accepts("ops", 2*time.Minute, opened, "Resolved")
	})
}

func (c *Cluster) drainForReboot(a *Agent) {
	_, err := c.Up().DrainNode(c.t.Context(), a.Name, api.DrainRequest{Reboot: true}, api.WriteMeta{})
	a.check(err)
	time.Sleep(2 * time.Minute)
}

func TestRebootDoesNotMakeALaterOutageLookWorse(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 2)
		app, database := c.Clients[0], c.Clients[1]
		c.makeEdge(app)
		c.NodesReady(2, time.Minute)
		c.Submit(fmt.Sprintf("job \"shop\" {\n%s\n%s}",
			routedTask("web", 1, tiny+"\n"+writesToVolume+"\ndepends_on \"db\" {}\n"+onNode(app.Name)),
			fakeTask("db", tiny, onNode(database.Name))))
		time.Sleep(time.Minute)
		chat := c.onCall()
		c.drainForReboot(app)
		app.powerOff()
		time.Sleep(15 * time.Second)
		app.boots++
		app.powerOn()
		time.Sleep(20 * time.Second)
		database.powerOff()
		if text := chat.accepts("ops", time.Minute, "Error")[0].Text; !strings.Contains(text, "need is down\nCause: n2") {
			t.Errorf("the message is:\n%s", text)
		}
	})
}

func TestOrdinaryHourIsSilent(t *testing.T) {
	tier.Slow(t)
	for _, machines := range []int{1, 3} {
		t.Run(fmt.Sprint(machines), func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				c, chat := shopCluster(t, machines)
				c.Submit(fakeTask("report", tiny, `type = "batch"`, `config { run_for = "20s" }`,
					`periodic { crons = ["* * * * *"] }`))
				for i := range 6 {
					c.Submit(shopJob(c.Clients[machines-1].Name, i+2, `config { start_delay = "90s" }`))
					time.Sleep(4 * time.Minute)
					a := c.Clients[i%machines]
					c.drainForReboot(a)
					a.check(a.Stop())
					a.Engine.Crash()
					time.Sleep(90 * time.Second)
					a.Engine.Recover()
					a.boots++
					a.Start()
					time.Sleep(3 * time.Minute)
				}
				if got := chat.received("ops"); len(got) > 0 {
					t.Errorf("got %q", got)
				}
			})
		})
	}
}

func TestStopFirstUpdateIsNoAlarm(t *testing.T) {
	withSite(t, 1, func(t *testing.T, s *site) {
		s.Submit(routedTask("web", 1, "config { start_delay = \"90s\" }\nupdate { order = \"stop-first\" }"))
		if p := s.listsProblems(time.Minute, "route-failing web")[0]; !p.Planned {
			t.Errorf("got %+v", p)
		}
		time.Sleep(4 * time.Minute)
		s.chat.accepts("ops", 0)
	})
}

func TestMissedRunIsAProblem(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 1, nil)
		c.Submit(fakeTask("report", `type = "batch"`, `config { run_for = "1s" }`,
			"periodic {\ncrons = [\"2 0 * * *\"]\non_missed = \"skip\"\n}"))
		c.Servers[0].Crash()
		time.Sleep(4 * time.Minute)
		c.Servers[0].Return()
		c.listsProblems(time.Minute, "run-missed report")
		if said := (&operator{Cluster: c}).cube("task dispatch report"); said.code != 0 {
			t.Fatalf("got %+v", said)
		}
		c.listsProblems(time.Minute)
	})
}

func TestRebootThatOverrunsIsAnAlarm(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 2, map[string]string{"db": writesToVolume})
		chat := c.onCall()
		c.drainForReboot(c.Clients[0])
		c.Clients[0].powerOff()
		time.Sleep(api.RebootTime - time.Minute)
		chat.accepts("ops", 0)
		if p := c.listsProblems(0, "node-down n1 (not-placed db, data-unreachable data_db)")[0]; !p.Planned {
			t.Errorf("got %+v", p)
		}
		chat.accepts("ops", 2*time.Minute, "Error: n1: Node is down")
	})
}

func TestCrashAfterARebootIsANewOutage(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 2, map[string]string{"db": writesToVolume})
		n1 := c.Clients[0]
		c.drainForReboot(n1)
		n1.powerOff()
		const down = "node-down n1 (not-placed db, data-unreachable data_db)"
		if p := c.listsProblems(time.Minute, down)[0]; p.Hint != wording.AwaitReboot {
			t.Errorf("during the reboot, the advice is %q", p.Hint)
		}
		n1.powerOn()
		c.listsProblems(time.Minute)

		crashed := time.Now()
		n1.powerOff()
		time.Sleep(time.Minute)
		if p := c.listsProblems(0, down)[0]; p.Planned || p.Since.Before(crashed) {
			t.Errorf("after a crash at %s, got %+v", crashed, p)
		}
	})
}

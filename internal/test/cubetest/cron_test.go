package cubetest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// cronScene is a cluster with two nodes and a webhook, in which the first run of the daily job "report" has begun.
type cronScene struct {
	*scene
	node *Agent // where the run began
}

const firstRun = "report-20000101-0002"

func withCronRun(t *testing.T, settings []string, test func(*cronScene)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 2)
		c.NodesReady(2, time.Minute)
		s := &cronScene{&scene{operator: &operator{Cluster: c}, chat: c.startChat()}, c.Clients[0]}
		c.Leader().Configure(api.Settings{Webhooks: opsWebhook(),
			Scheduling: api.SchedulingSettings{Preempt: []api.JobType{api.JobService}}})
		lines := []string{`periodic { crons = ["2 0 * * *"] }`, "priority = 10"}
		all := strings.Join(settings, "\n")
		if !strings.Contains(all, "sysbatch") {
			lines = append(lines, `type = "batch"`)
		}
		if !strings.Contains(all, "config") {
			lines = append(lines, `config { run_for = "4m" }`)
		}
		c.Submit(fakeTask("report", append(lines, settings...)...))
		time.Sleep(time.Until(time.Date(2000, 1, 1, 0, 2, 20, 0, time.UTC)))
		if s.run().Allocations[0].NodeName != s.node.Name {
			s.node = c.Clients[1]
		}
		test(s)
	})
}

func (s *cronScene) run() *api.JobStatus {
	s.t.Helper()
	status, _, err := s.Up().Job(s.t.Context(), firstRun, api.Query{})
	s.Servers[0].check(err)
	return status
}

// endsAs waits for the first run's result, and checks how often its instances were started or tried.
func (s *cronScene) endsAs(status string, wantTries int) {
	s.t.Helper()
	s.Eventually("the run is "+status, 10*time.Minute, func(context.Context) error {
		if got := s.run().Summary.Status; got != status {
			time.Sleep(5 * time.Second)
			return fmt.Errorf("it is %s", got)
		}
		return nil
	})
	tries := 0
	for _, a := range s.run().Allocations {
		tries += 1 + a.Restarts
	}
	if tries != wantTries {
		s.t.Errorf("%d tries, want %d", tries, wantTries)
	}
}

func (s *cronScene) exit(x driver.Exit) {
	for row := range s.Leader().current.Load().Server().Replica.Snapshot().JobRows(firstRun) {
		s.node.Engine.Kill(row.ID, x)
	}
}

func (s *cronScene) loseNode() {
	s.node.powerOff()
	time.Sleep(2 * time.Minute)
	s.node.powerOn()
}

// hears waits for a message that starts with prefix and has all the words.
func (s *cronScene) hears(prefix string, words ...string) {
	s.t.Helper()
	s.Eventually(fmt.Sprintf("a message %q with %q", prefix, words), 5*time.Minute, func(context.Context) error {
		for _, m := range s.chat.received("ops") {
			found := strings.HasPrefix(m.Text, prefix)
			for _, word := range words {
				found = found && strings.Contains(m.Text, word)
			}
			if found {
				return nil
			}
		}
		time.Sleep(5 * time.Second)
		return fmt.Errorf("got %q", s.chat.received("ops"))
	})
}

func TestScheduledRunIsReportedAndNotRepeated(t *testing.T) {
	tier.Slow(t)
	for _, test := range []struct {
		name     string
		settings []string
		mishap   func(*cronScene)
		tries    int // the number of instances that the run still knows
		says     string
	}{
		{"exit code", nil, func(s *cronScene) { s.exit(driver.Exit{Code: 3}) }, 1, "exit code 3"},
		{"time limit", []string{`max_run_duration = "3m"`}, func(s *cronScene) { // Later runs will be fast enough.
			s.Submit(fakeTask("report", `type = "batch"`, `periodic { crons = ["@yearly"] }`,
				`config { run_for = "1s" }`))
		}, 1, "exceeded max_run_duration"},
		{"quick reboot", nil, func(s *cronScene) { s.node.powerOff(); s.node.powerOn() }, 1, "has failed"},
		{"lost node", nil, (*cronScene).loseNode, 1, "was lost"},
		{"disconnected node", []string{`disconnect { lost_after = "1m" }`}, (*cronScene).loseNode, 1, "was lost"},
		{"lost node of a sysbatch job", []string{`type = "sysbatch"`}, (*cronScene).loseNode, 2, "was lost"},
		{"drain", nil, func(s *cronScene) { s.succeeds("node drain -force " + s.node.Name) }, 1, "was stopped"},
		{"removed node", nil, func(s *cronScene) {
			_, err := s.Up().RemoveNode(s.t.Context(), s.node.Name, api.NodeRemoval{Force: true}, api.WriteMeta{})
			s.node.check(err)
		}, 0, "removed"},
		{"preemption", []string{"resources { memory = 1000 }"}, func(s *cronScene) {
			node, _, err := s.Up().Node(s.t.Context(), s.node.Name, api.Query{})
			s.node.check(err)
			s.Submit(fakeTask("web", onNode(s.node.Name),
				fmt.Sprintf("resources { memory = %d }", node.Resources.Memory-500)))
		}, 1, "preempted"},
	} {
		t.Run(test.name, func(t *testing.T) {
			withCronRun(t, test.settings, func(s *cronScene) {
				test.mishap(s)
				s.endsAs(api.JobFailed, test.tries)
				s.hears("Error: "+firstRun, test.says, "'cube task dispatch report'")
				s.succeeds("task dispatch -detach report")
				s.hears("Resolved", firstRun)
				s.endsAs(api.JobFailed, test.tries)
			})
		})
	}
}

func TestScheduledRunGetsTheRetriesThatItAsksFor(t *testing.T) {
	tier.Slow(t)
	const fails = "config {\nrun_for = \"1s\"\nexit_code = 3\n}"
	for policy, tries := range map[string]int{"restart { attempts = 2 }": 3, "reschedule { attempts = 1 }": 2} {
		withCronRun(t, []string{policy, fails}, func(s *cronScene) { s.endsAs(api.JobFailed, tries) })
		withCronRun(t, []string{policy}, func(s *cronScene) {
			s.loseNode()
			s.endsAs(api.JobComplete, 2)
		})
	}
}

func TestScheduledRunThatNeverBeganIsTriedAgain(t *testing.T) {
	withCronRun(t, []string{`config { start_error = "no such image" }`}, func(s *cronScene) {
		s.endsAs(api.JobFailed, 2)
		s.hears("Error: "+firstRun, "no such image")
	})
}

func TestScheduledRunOutlivesAnOutageOfItsAgent(t *testing.T) {
	withCronRun(t, nil, func(s *cronScene) {
		s.node.Crash()
		s.endsAs(api.JobFailed, 1)
		s.node.Return()
		s.endsAs(api.JobComplete, 1)
		s.listsProblems(time.Minute)
	})
}

func TestOnlyAUserRepeatsAScheduledRun(t *testing.T) {
	withCronRun(t, nil, func(s *cronScene) {
		_, err := s.Up().StopAllocation(s.t.Context(), s.run().Allocations[0].ID, api.StopRequest{}, api.WriteMeta{})
		if err == nil || !strings.Contains(err.Error(), "'cube task restart "+firstRun+"'") {
			t.Errorf("replacing the instance: %v", err)
		}
		s.succeeds("node drain -force " + s.node.Name)
		s.endsAs(api.JobFailed, 1)
		s.succeeds("task restart " + firstRun)
		s.endsAs(api.JobComplete, 2)
	})
}

func TestRepeatedRunDoesNotOverlapAnother(t *testing.T) {
	withCronRun(t, nil, func(s *cronScene) {
		s.endsAs(api.JobComplete, 1)
		s.cube("task dispatch -detach report")
		if said := s.cube("task restart -detach " + firstRun); !strings.Contains(said.err, "must not overlap") {
			s.t.Errorf("got %+v, want a refusal", said)
		}
	})
}

func TestHungRunIsAProblem(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := newNotifyCluster(t, 1, func(a *Agent) { a.addWebhook(problemsOnly("ops")) })
		c.Submit(fakeTask("dump", `type = "batch"`, `periodic { crons = ["* * * * *"] }`))
		time.Sleep(16 * time.Minute) // The first launch was skipped 14 minutes ago.
		c.shows("dump", api.JobWaiting, "", 0)
		if n := c.Clients[0].Instances(); n != 1 {
			t.Errorf("%d runs at once", n)
		}
		const run = "dump-20000101-0001"
		c.shows("dump", api.JobBlocked, run+" is still running", 2*time.Minute)
		text := chat.accepts("ops", 30*time.Second, "Error: dump: Scheduled runs are being skipped")[0].Text
		if !strings.Contains(text, "'cube task stop "+run+"'") {
			t.Errorf("the message lacks the way on:\n%s", text)
		}
		(&scene{operator: &operator{Cluster: c}}).succeeds("task stop " + run)
		c.shows("dump", api.JobWaiting, "", time.Minute)
		chat.accepts("ops", time.Minute, "Error: dump", "Resolved")
	})
}

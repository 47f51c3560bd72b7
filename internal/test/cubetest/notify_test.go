package cubetest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/operations/notify"
	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// webhookSecret is part of every webhook's URL.
const webhookSecret = "hunter2"

// chatServer serves webhooks at /NAME/SECRET.
type chatServer struct {
	c *Cluster

	mu       sync.Mutex
	faults   map[string]http.HandlerFunc // by webhook name
	requests map[string][]chatMessage    // by webhook name, including failed requests
}

type chatMessage struct {
	Text, ID, Event, Job string
	Suppressed           map[string]int
	State                string
	Problems             []struct{ ID, Kind, Name string }

	at       time.Time
	body     string
	accepted bool
}

func (m chatMessage) String() string { return m.at.Format(time.TimeOnly) + " " + m.Text }

func (c *Cluster) startChat() *chatServer {
	t := c.t
	chat := &chatServer{c: c, faults: map[string]http.HandlerFunc{}, requests: map[string][]chatMessage{}}
	listener, err := c.Net.Host("10.0.9.1").Listen("10.0.9.1:80")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: chat}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return chat
}

// newNotifyCluster starts servers and one client. The configure function is called for each server.
func newNotifyCluster(t *testing.T, servers int, configure func(*Agent)) (*Cluster, *chatServer) {
	c, dir := newCluster(t), t.TempDir()
	chat := c.startChat()
	for i := 1; i <= servers; i++ {
		a := c.agent(dir, fmt.Sprintf("s%d", i), fmt.Sprintf("10.0.0.%d", i))
		c.enableServer(a, servers)
		configure(a)
		c.Servers = append(c.Servers, a)
	}
	c.Clients = append(c.Clients, c.agent(dir, "n1", "10.0.1.1"))
	c.Clients[0].enableClient()
	c.start()
	c.Leader().Configure(c.Servers[0].settings)
	c.NodesReady(1, time.Minute)
	return c, chat
}

func (a *Agent) addWebhook(w notify.Webhook) {
	w.URL = api.Credential(webhookURL(w.Name))
	a.settings.Webhooks = append(a.settings.Webhooks, api.Webhook(w))
}

func webhookURL(name string) string { return "http://10.0.9.1/" + name + "/" + webhookSecret }

func (s *chatServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.Split(r.URL.Path, "/")[1]
	body, _ := io.ReadAll(r.Body) // A request that is cut off leaves an empty message.
	m := chatMessage{at: time.Now(), body: string(body)}
	_ = json.Unmarshal(body, &m)
	s.mu.Lock()
	fault := s.faults[name]
	m.accepted = fault == nil
	s.requests[name] = append(s.requests[name], m)
	s.mu.Unlock()
	if fault != nil {
		fault(w, r)
	}
}

func (s *chatServer) setFault(name string, fault http.HandlerFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[name] = fault
}

func respondWith(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) { http.Error(w, r.URL.Path, status) }
}

func (s *chatServer) received(name string) []chatMessage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.requests[name])
}

// accepts waits until the messages that a webhook has accepted start with the given texts, and the sender has handled
// the answer. A sender that is interrupted before that repeats the last message.
func (s *chatServer) accepts(name string, within time.Duration, want ...string) (got []chatMessage) {
	s.c.t.Helper()
	s.c.Eventually(fmt.Sprintf("webhook %s gets %q", name, want), within, func(context.Context) error {
		got = slices.DeleteFunc(s.received(name), func(m chatMessage) bool { return !m.accepted })
		startsWith := func(m chatMessage, text string) bool { return strings.HasPrefix(m.Text, text) }
		if !slices.EqualFunc(got, want, startsWith) {
			time.Sleep(min(within/10, time.Second)) // saves real time
			return fmt.Errorf("got %q", got)
		}
		return nil
	})
	synctest.Wait()
	return got
}

func deploymentsStarted(name string) notify.Webhook {
	return notify.Webhook{Name: name, On: []api.NotifyEvent{api.NotifyDeploymentStarted}}
}

func problemsOnly(name string) notify.Webhook {
	return notify.Webhook{Name: name, On: []api.NotifyEvent{api.NotifyProblem}}
}

func TestNotifyEvents(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		store := filepath.Join(t.TempDir(), "missing")
		c, chat := newNotifyCluster(t, 1, func(a *Agent) {
			a.settings.Backups = []api.BackupStore{{To: store}}
			a.addWebhook(notify.Webhook{Name: "ops"})
			a.addWebhook(notify.Webhook{Name: "shop", Namespaces: []string{"shop"}, On: []api.NotifyEvent{
				api.NotifyDeploymentSucceeded, api.NotifyDeploymentFailed, api.NotifyProblem}})
		})
		c.Submit(fakeTask("web"))
		c.Submit(fakeTask("web", `namespace = "shop"`))
		chat.accepts("shop", time.Minute, "Job shop:web: deployment of version 1 succeeded")
		c.Submit(fakeTask("once", `type = "batch"`, "config {\n run_for = \"1s\"\n exit_code = 3\n}",
			"restart {\n attempts = 1\n mode = \"fail\"\n}", "reschedule { attempts = 0 }"))
		time.Sleep(3 * time.Minute) // The backup is retried every minute, but must be reported only once.
		want := []string{"Error: s1: Backup to " + store + " failed", "Error: once: 1 of 1 instance failed"}
		chat.accepts("ops", 0, want...)
		chat.accepts("shop", 0, "Job shop:web")

		c.Clients[0].Engine.Crash()
		time.Sleep(time.Minute)
		c.Clients[0].Crash()
		chat.accepts("ops", 3*time.Minute, append(want, "Error: n1: Node is unhealthy", "Error: n1: Node is down")...)
		got := chat.accepts("shop", time.Second, "Job shop:web", "Error: n1: Node is unh", "Error: n1: Node is down")
		if text := got[2].Text; !strings.Contains(text, "It also affects shop:web: ") {
			t.Errorf("a team must hear of its own jobs, and of no others: %s", text)
		}
	})
}

func TestFailedDeploymentIsReported(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := newNotifyCluster(t, 1, func(a *Agent) {
			a.addWebhook(notify.Webhook{Name: "ops", On: []api.NotifyEvent{api.NotifyDeploymentFailed}})
		})
		c.Submit(fakeTask("web", `config { start_error = "no such file" }`))
		time.Sleep(15 * time.Minute)
		chat.accepts("ops", time.Minute, "Job web: deployment of version 1 failed: ")
	})
}

func TestFailingWebhooks(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := newNotifyCluster(t, 1, func(a *Agent) {
			for _, name := range []string{"hangs", "broken", "redirects", "rejects", "fine"} {
				a.addWebhook(deploymentsStarted(name))
			}
		})
		chat.setFault("hangs", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		chat.setFault("broken", respondWith(http.StatusInternalServerError))
		chat.setFault("rejects", respondWith(http.StatusBadRequest))
		chat.setFault("redirects", http.RedirectHandler("/internal", http.StatusTemporaryRedirect).ServeHTTP)
		c.Submit(fakeTask("a"))
		c.Submit(fakeTask("b"))
		chat.accepts("fine", time.Second, "Job a:", "Job b:")
		c.Runs("b", 1, 3*time.Second)

		time.Sleep(time.Minute)
		for name, want := range map[string]string{"broken": "[1s 2s 4s 8s 16s]", "hangs": "[6s 7s 9s 13s 21s]"} {
			var gaps []time.Duration
			for got := chat.received(name); len(got) > 1 && len(gaps) < 5; got = got[1:] {
				gaps = append(gaps, got[1].at.Sub(got[0].at).Round(time.Second))
			}
			if fmt.Sprint(gaps) != want {
				t.Errorf("%s: the attempts were %v apart, want %s", name, gaps, want)
			}
		}
		if followed := chat.received("internal"); len(followed) != 0 {
			t.Errorf("followed %d redirects", len(followed))
		}
		s := c.Leader()
		c.hasProblem(s, `warning server s1 | Webhook "broken" is failing`, "HTTP 500")
		c.hasProblem(s, `Webhook "hangs"`, "no response within 5s")
		c.hasProblem(s, `Webhook "redirects"`, "redirects are not followed")
		c.hasProblem(s, `Webhook "rejects"`, "HTTP 400")

		chat.setFault("broken", nil)
		results, err := s.API().SendTestNotification(t.Context(), api.NotifyTestRequest{}, api.WriteMeta{})
		if err != nil || len(results) != 5 || results[0].Error == "" || results[1].Error != "" {
			t.Fatalf("got %+v, %v", results, err)
		}
		got := chat.accepts("broken", time.Second, "This is a test", "Job a:", "Job b:")
		if first := chat.received("broken")[0]; got[1].ID != first.ID || got[1].ID == got[2].ID {
			t.Errorf("the first attempt had ID %s, and the accepted messages are %+v", first.ID, got)
		}
		shown := fmt.Sprint(results, c.problemsOf(s.API()))
		if strings.Contains(shown, `"broken"`) {
			t.Errorf("the problem is still shown: %s", shown)
		}
		shown += s.log.String()
		if strings.Contains(shown, webhookSecret) || strings.Contains(shown, "10.0.9.1") {
			t.Errorf("the URL was revealed:\n%s", shown)
		}
	})
}

func TestNotificationsSurviveLeaderChanges(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := newNotifyCluster(t, 3, func(a *Agent) { a.addWebhook(deploymentsStarted("ops")) })
		c.Submit(fakeTask("sent"))
		chat.accepts("ops", time.Second, "Job sent:")
		chat.setFault("ops", respondWith(http.StatusBadGateway))
		c.Submit(fakeTask("pending"))
		c.hasProblem(c.Leader(), "HTTP 502")

		old := c.Leader()
		old.Crash()
		chat.setFault("ops", nil)
		chat.accepts("ops", time.Minute, "Job sent:", "Job pending:")

		// Restart all servers while a message is pending, and then add a second block.
		chat.setFault("ops", respondWith(http.StatusBadGateway))
		c.Submit(fakeTask("restart"))
		c.Net.Restart(old.IP)
		for _, s := range c.Servers {
			if err := s.Stop(); err != nil {
				t.Fatal(err)
			}
		}
		chat.setFault("ops", nil)
		for _, s := range c.Servers {
			s.Start()
		}
		chat.accepts("ops", time.Minute, "Job sent:", "Job pending:", "Job restart:")
		leader := c.Leader()
		leader.addWebhook(deploymentsStarted("new"))
		leader.Configure(leader.settings)
		c.Submit(fakeTask("later"))
		chat.accepts("ops", time.Minute, "Job sent:", "Job pending:", "Job restart:", "Job later:")
		chat.accepts("new", time.Minute, "Job later:")
	})
}

func TestNotifyRateLimit(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := newNotifyCluster(t, 1, func(a *Agent) { a.addWebhook(deploymentsStarted("ops")) })
		var want []string
		for i := range 63 {
			c.Submit(fakeTask(fmt.Sprint("j", i), "count = 0"))
			want = append(want, fmt.Sprintf("Job j%d:", i))
		}
		want = want[:60]
		if last := chat.accepts("ops", time.Minute, want...)[59]; !strings.Contains(last.Text, "limit of 60 messages") {
			t.Errorf("the last message doesn't mention the limit: %s", last.Text)
		}
		time.Sleep(time.Second) // A new leader must not start a new hour or forget the suppressed events.
		for _, a := range []*Agent{c.Clients[0], c.Servers[0]} {
			if err := a.Stop(); err != nil {
				t.Fatal(err)
			}
		}
		c.Servers[0].Start()
		c.Submit(fakeTask("over", "count = 0"))
		time.Sleep(59 * time.Minute)
		chat.accepts("ops", 0, want...)

		time.Sleep(time.Minute)
		c.Submit(fakeTask("next", "count = 0"))
		got := chat.accepts("ops", time.Minute,
			append(want, "Events suppressed by the hourly limit: 4 deployment-started.", "Job next:")...)
		if summary := got[60]; summary.Event != "summary" || summary.Suppressed["deployment-started"] != 4 {
			t.Errorf("got %+v", summary)
		}
	})
}

// TestWrongURLLosesNothing uses a receiver that rejects every request, as Mattermost does if a webhook doesn't exist.
func TestWrongURLLosesNothing(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := newNotifyCluster(t, 1, func(a *Agent) {
			a.addWebhook(deploymentsStarted("ops"))
		})
		chat.setFault("ops", respondWith(http.StatusBadRequest))
		c.Submit(fakeTask("web"))
		time.Sleep(time.Minute)
		s := c.Servers[0]
		s.check(s.Stop())
		s.Start()
		c.hasProblem(c.Leader(), `Webhook "ops" is failing`, "HTTP 400", "the URL may be wrong")

		chat.setFault("ops", nil)
		chat.accepts("ops", 5*time.Minute, "Job web:")
	})
}

func TestRejectedMessageIsReplaced(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := newNotifyCluster(t, 1, func(a *Agent) {
			a.addWebhook(deploymentsStarted("ops"))
		})
		chat.setFault("ops", func(w http.ResponseWriter, _ *http.Request) {
			chat.setFault("ops", nil)
			w.WriteHeader(http.StatusBadRequest)
		})
		c.Submit(fakeTask("bad"))
		time.Sleep(time.Minute)
		c.hasProblem(c.Leader(), `Webhook "ops" is failing`, "will not be retried")
		c.Submit(fakeTask("good"))
		chat.accepts("ops", time.Minute, "Cube discarded a message (deployment-started)", "Job good:")
	})
}

func TestRoutineMessagesDoNotSilenceAFailure(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := newNotifyCluster(t, 1, func(a *Agent) {
			a.addWebhook(notify.Webhook{Name: "ops", On: []api.NotifyEvent{api.NotifyDeploymentStarted,
				api.NotifyDeploymentCancelled, api.NotifyDeploymentFailed}})
		})
		for i := range 14 {
			c.Submit(fakeTask("blog", fmt.Sprintf(`env = { V = "%d" }`, i)))
		}
		c.Submit(fakeTask("shop"))
		fail := api.DeploymentAction{Action: api.DeploymentFail}
		if _, err := c.Up().ChangeDeployment(t.Context(), "shop", fail, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		chat.accepts("ops", time.Minute,
			append(slices.Repeat([]string{"Job blog:"}, 20), "Job shop: deployment of version 1 started",
				"Job shop: deployment of version 1 failed")...)
	})
}

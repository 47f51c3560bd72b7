package cubetest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/client"
	"cube/client/network/edge/outcome"
	"cube/client/network/edge/table"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// makeEdge gives a client a real routing table, which records outcomes.
func (c *Cluster) makeEdge(a *Agent) *nodeTable {
	n, customize := &nodeTable{Table: table.New(true), c: c, edge: true}, a.cfg.Client.Customize
	a.RestartWith(func(cfg *client.Config) {
		customize(cfg)
		cfg.Edge, cfg.EdgeProcess = n, n
		cfg.Outcomes = &n.Outcomes
	})
	return n
}

// visit keeps requesting a path of every route, until the result is called or the test ends. answer stands in for the
// program. It gets nil if there is no instance, and returns "" to skip the visit.
func (n *nodeTable) visit(path string, every time.Duration, answer func(*table.Backend) api.RequestOutcome) func() {
	ctx, cancel := context.WithCancel(context.Background())
	var visitor sync.WaitGroup
	visitor.Go(func() {
		for signal.Pause(ctx, every) {
			for _, r := range n.Ingress().Routes {
				if r.Service == "" || !n.Known(r.Service) {
					continue
				}
				q := outcome.Request{Route: rpc.RouteKey{Service: r.Service, Pattern: r.Pattern()},
					Fingerprint: outcome.FingerprintOf(netip.Addr{}, path)}
				var b *table.Backend
				if s, err := n.Lookup(ctx, r.Service); err == nil {
					b, _ = s.Pick(ctx, table.Request{Port: r.Port})
				}
				if b != nil {
					b.Release()
					q.Version = b.Version()
				}
				q.Outcome = answer(b)
				if q.Outcome != "" {
					n.Outcomes.Record(q, time.Now())
				}
			}
		}
	})
	stop := func() {
		cancel()
		visitor.Wait()
	}
	n.c.t.Cleanup(stop)
	return stop
}

// site is the job web behind an edge, with five visits a second.
type site struct {
	*Cluster
	chat    *chatServer
	edge    *nodeTable
	leave   func()
	version uint64
	errors  [64]atomic.Int32 // in percent, by version
	// The number of failed requests, and of those for which the edge had no instance without errors to choose.
	failed, doomed atomic.Int32
}

func withSite(t *testing.T, servers int, test func(*testing.T, *site)) {
	memnet.Bubble(t, func(t *testing.T) {
		s := &site{}
		s.Cluster, s.chat = newNotifyCluster(t, servers, func(a *Agent) {
			a.addWebhook(problemsOnly("ops"))
		})
		s.edge = s.makeEdge(s.Clients[0])
		s.deploy(1, 0, "", api.DeploymentSuccessful)
		random := rand.New(rand.NewPCG(1, 2))
		s.leave = s.edge.visit("/", 200*time.Millisecond, func(b *table.Backend) api.RequestOutcome {
			switch {
			case b == nil:
				return api.OutcomeNoInstance
			case random.Int32N(100) < s.errors[b.Version()].Load():
				s.failed.Add(1)
				if !s.hasWorkingInstance(t.Context()) {
					s.doomed.Add(1)
				}
				return api.OutcomeError
			}
			return api.OutcomeServed
		})
		time.Sleep(20 * time.Second)
		test(t, s)
	})
}

func (s *site) hasWorkingInstance(ctx context.Context) bool {
	service, err := s.edge.Lookup(ctx, s.edge.Ingress().Routes[0].Service)
	return err == nil && slices.ContainsFunc(service.Spec().Endpoints, func(e model.Endpoint) bool {
		return e.State == model.EndpointHealthy && s.errors[e.Version].Load() == 0
	})
}

func (s *site) submit(count int, errors int32, update string) {
	s.version++
	s.errors[s.version].Store(errors)
	s.Submit(routedTask("web", count, fmt.Sprintf("env = { V = \"%d\" }\nupdate {\n%s\n}", s.version, update)))
}

func (s *site) deploy(count int, errors int32, update string, want api.DeploymentStatus) time.Duration {
	s.t.Helper()
	s.submit(count, errors, update)
	return s.ends(want)
}

// ends waits for the latest deployment, and for its revert.
func (s *site) ends(want api.DeploymentStatus) time.Duration {
	s.t.Helper()
	return s.Eventually("the deployment ends", 3*time.Minute, func(ctx context.Context) error {
		time.Sleep(200 * time.Millisecond) // saves real time
		all, _, err := s.Up().ListDeployments(ctx, api.Query{})
		if err != nil || all[0].Status.Active() {
			return fmt.Errorf("not yet: %v", err)
		}
		if d := all[all[0].Version-s.version]; d.Status != want {
			s.t.Fatalf("version %d is %s, want %s: %s", d.Version, d.Status, want, d.Reason)
		}
		s.version = all[0].Version
		return nil
	})
}

// shows waits until every screen has the status, and a problem with the text or none.
func (c *Cluster) shows(job, status, problem string, within time.Duration) {
	c.t.Helper()
	c.Eventually(job+" is "+status, within, func(ctx context.Context) error {
		time.Sleep(min(within, time.Second)) // saves real time
		cluster, _, err := c.Up().ClusterStatus(ctx, api.Query{})
		if err != nil {
			return err
		}
		page, _, err := c.Up().JobSummaries(ctx, api.JobFilter{Search: job}, api.Query{})
		if err != nil {
			return err
		}
		detail, _, err := c.Up().Job(ctx, job, api.Query{})
		if err != nil {
			return err
		}
		ownIn := func(list ...api.Problem) *api.Problem {
			listed := withConsequences(list)
			if i := slices.IndexFunc(listed, func(p api.Problem) bool { return p.Name == job }); i >= 0 {
				return &listed[i]
			}
			return nil
		}
		shown := []*api.Problem{ownIn(cluster.Problems...), nil, detail.Summary.WorkProblem}
		if p := page.Jobs[0].Problem; p != nil {
			shown[1] = ownIn(*p)
		}
		for i, p := range shown {
			if detail.Summary.Status != status || (p == nil) != (problem == "") ||
				(p != nil && !strings.Contains(p.Reason, problem)) {
				return fmt.Errorf("it is %s, and screen %d has %+v", detail.Summary.Status, i, p)
			}
		}
		for _, r := range detail.Routes {
			if !strings.Contains(r.Problem, problem) {
				return fmt.Errorf("the route has the problem %q", r.Problem)
			}
		}
		return nil
	})
}

func TestFailingRouteIsAProblem(t *testing.T) {
	tier.Slow(t)
	withSite(t, 3, func(t *testing.T, s *site) {
		const failing, over = "Error: Requests to web.example.com are failing", "Resolved after"
		const server = "Warning: s"
		s.errors[1].Store(100)
		s.shows("web", api.JobUnhealthy, "all requests get a server error", 40*time.Second)
		s.chat.accepts("ops", time.Second, failing)
		time.Sleep(time.Second) // for the webhook's cursor
		s.Leader().Crash()
		time.Sleep(time.Minute)
		s.shows("web", api.JobUnhealthy, "all requests get a server error", 0)
		s.errors[1].Store(50)
		s.shows("web", api.JobDegraded, "% of requests get", 20*time.Second)
		s.errors[1].Store(2)
		s.shows("web", api.JobRunning, "", 40*time.Second)
		s.chat.accepts("ops", 30*time.Second, failing, server, over)
		if a := s.Runs("web", 1, 0)[0]; a.Restarts > 0 {
			t.Errorf("the errors have restarted the instance")
		}

		// A fix ends the problem even if the visitors have given up.
		s.errors[1].Store(100)
		s.shows("web", api.JobUnhealthy, "all requests", 40*time.Second)
		s.leave()
		s.deploy(1, 0, "", api.DeploymentSuccessful)
		s.shows("web", api.JobRunning, "", 40*time.Second)
		s.chat.accepts("ops", 30*time.Second, failing, server, over, failing, over)
	})
}

func TestOutageThatIsOverIsNoProblem(t *testing.T) {
	withSite(t, 1, func(t *testing.T, s *site) {
		s.leave()
		r := s.edge.Ingress().Routes[0]
		fail := func(ago time.Duration) {
			s.edge.Outcomes.Record(outcome.Request{Route: rpc.RouteKey{Service: r.Service, Pattern: r.Pattern()},
				Outcome: api.OutcomeNoInstance}, time.Now().Add(-ago))
		}
		a := s.Runs("web", 1, 0)[0]
		for _, before := range []time.Duration{30 * time.Second, 15 * time.Second, time.Second} {
			fail(time.Since(a.ModifiedAt) + before)
		}
		for range 20 {
			time.Sleep(time.Second)
			s.shows("web", api.JobRunning, "", 0)
		}
		fail(0) // The edge doesn't know about the instance.
		s.shows("web", api.JobUnhealthy, "no instance is healthy", 20*time.Second)
	})
}

func TestJobWithoutAnEdgeIsNotHealthy(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 2)
		c.makeEdge(c.Clients[0])
		c.NodesReady(2, time.Minute)
		c.Submit(routedTask("web", 1, ""))
		c.shows("web", api.JobRunning, "", time.Minute)
		c.Clients[0].Crash()
		time.Sleep(time.Minute)
		c.shows("web", api.JobUnhealthy, "down", 0)
		c.Clients[0].Return()
		c.shows("web", api.JobRunning, "", time.Minute)
	})
}

func TestErrorsStopARollout(t *testing.T) {
	withSite(t, 1, func(t *testing.T, s *site) {
		const revert = "auto_revert = true\n"
		s.deploy(1, 50, revert, api.DeploymentReverted)
		s.deploy(1, 50, revert+`order = "stop-first"`, api.DeploymentReverted)
		s.deploy(3, 50, revert+"canary = 1\nauto_promote = true", api.DeploymentReverted)
		// The stable version needs visitors, or the fix below has nothing to be compared with.
		time.Sleep(10 * time.Second)
		s.deploy(1, 50, `order = "stop-first"`, api.DeploymentFailed) // Otherwise the old instance would go on.
		if j, _, _ := s.Up().Job(t.Context(), "web", api.Query{}); j.Summary.Status != api.JobUpdateFailed {
			t.Errorf("the job is %s", j.Summary.Status)
		}
		if said := (&operator{Cluster: s.Cluster}).cube("task restart web"); !strings.Contains(said.err, "revert web") {
			t.Fatalf("a restart of the rejected version: %+v", said)
		}
		s.deploy(1, 45, revert, api.DeploymentSuccessful)
		if j, _, _ := s.Up().Job(t.Context(), "web", api.Query{}); j.Job.Stable {
			t.Error("a fix that hasn't helped is stable")
		}
		s.deploy(1, 0, revert, api.DeploymentSuccessful)
		s.deploy(1, 100, revert+"ignore_errors = true", api.DeploymentSuccessful)
		s.shows("web", api.JobUnhealthy, "all requests", time.Minute)
		s.deploy(1, 60, revert, api.DeploymentSuccessful)
	})
}

func TestBrokenVersionNeverGetsAllVisitors(t *testing.T) {
	for _, c := range []struct {
		count  int
		update string
	}{{1, ""}, {2, ""}, {2, `order = "stop-first"`}, {3, "max_parallel = 3"}} {
		withSite(t, 1, func(t *testing.T, s *site) {
			update := "auto_revert = true\n" + c.update
			s.deploy(c.count, 0, update, api.DeploymentSuccessful)
			time.Sleep(10 * time.Second)
			s.deploy(c.count, 100, update, api.DeploymentReverted)
			if failed, doomed := s.failed.Load(), s.doomed.Load(); failed == 0 || doomed > 0 {
				t.Errorf("%+v: %d requests have failed, %d of them with no working instance left", c, failed, doomed)
			}
		})
	}
}

func TestErrorsDoNotStopARevert(t *testing.T) {
	withSite(t, 1, func(t *testing.T, s *site) {
		s.deploy(4, 0, "", api.DeploymentSuccessful)
		s.deploy(4, 50, "auto_revert = false", api.DeploymentFailed)
		s.version++
		s.errors[s.version].Store(90) // The failed version has damaged something that the old one needs too.
		if _, err := s.Up().RevertJob(t.Context(), "web", api.RevertRequest{}, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		s.ends(api.DeploymentSuccessful)
	})
}

func TestNewLeaderStopsARollout(t *testing.T) {
	withSite(t, 3, func(t *testing.T, s *site) {
		s.submit(1, 50, "auto_revert = true")
		time.Sleep(api.DefaultMinHealthyTime + time.Second)
		s.Leader().Crash()
		s.ends(api.DeploymentReverted)
	})
}

func TestGoodRolloutsSucceed(t *testing.T) {
	tier.Slow(t)
	withSite(t, 1, func(t *testing.T, s *site) {
		for i := range 20 {
			s.deploy(1+i%3, 2, "auto_revert = true", api.DeploymentSuccessful)
		}
		s.chat.accepts("ops", 0)

		s.submit(1, 2, "")
		time.Sleep(api.DefaultMinHealthyTime + time.Second/2) // The old version never sees the broken path.
		stop := s.edge.visit("/broken", 20*time.Millisecond,
			func(*table.Backend) api.RequestOutcome { return api.OutcomeError })
		s.ends(api.DeploymentSuccessful)
		s.deploy(1, 2, "", api.DeploymentSuccessful)

		stop()
		s.leave()
		time.Sleep(2 * time.Second)
		if took := s.deploy(1, 0, "", api.DeploymentSuccessful); took > api.DefaultMinHealthyTime+time.Second {
			t.Errorf("a quiet site took %s", took)
		}
	})
}

func TestRestartOfTheDatabaseDoesNotStopARollout(t *testing.T) {
	withSite(t, 1, func(t *testing.T, s *site) {
		submit := func() {
			s.version++
			s.Submit(fmt.Sprintf("job \"web\" {\n%s\n%s\n}", routedTask("web", 1, ""), fakeTask("db",
				`port "sql" { at = 5432 }`, fmt.Sprintf(`env = { V = "%d" }`, s.version),
				"update {\norder = \"stop-first\"\nmin_healthy_time = \"15s\"\n}")))
		}
		submit()
		s.ends(api.DeploymentSuccessful)
		submit()
		s.errors[s.version].Store(100)
		time.Sleep(15 * time.Second)
		s.errors[s.version].Store(0)
		s.ends(api.DeploymentSuccessful)
	})
}

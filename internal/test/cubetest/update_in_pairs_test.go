package cubetest

import (
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/client"
	"cube/client/network/edge/table"
	"cube/internal/model"
)

// withPairs gives the site the number of instances, on machines with plenty of memory.
func withPairs(t *testing.T, count int, test func(*testing.T, *site)) {
	withSite(t, 1, func(t *testing.T, s *site) {
		for _, a := range s.Clients {
			customize := a.cfg.Client.Customize
			a.RestartWith(func(cfg *client.Config) {
				customize(cfg)
				cfg.Machine = steadyMachine{}
			})
		}
		s.deploy(count, 0, "", api.DeploymentSuccessful)
		time.Sleep(30 * time.Second)
		synctest.Wait()
		test(t, s)
	})
}

// serving counts the edge's instances of the latest version, and those of earlier ones.
func (s *site) serving() (latest, earlier int) {
	service, err := s.edge.Lookup(s.t.Context(), s.edge.Ingress().Routes[0].Service)
	s.Servers[0].check(err)
	for _, e := range service.Spec().Endpoints {
		if e.State == model.EndpointHealthy && e.Version == s.version {
			latest++
		} else if e.State == model.EndpointHealthy {
			earlier++
		}
	}
	return latest, earlier
}

func TestPairsGoLiveInHalfTheTime(t *testing.T) {
	withPairs(t, 2, func(t *testing.T, s *site) {
		for _, c := range []struct {
			update string
			live   int
		}{{"", 2}, {"max_parallel = 1", 1}} {
			s.submit(2, 0, c.update)
			time.Sleep(6 * time.Second)
			if live, _ := s.serving(); live != c.live {
				t.Errorf("with %q, %d new instances serve after 6 s, want %d", c.update, live, c.live)
			}
			if took := s.ends(api.DeploymentSuccessful); took < 4*time.Second {
				t.Errorf("with %q, the version was judged for less than 10 s", c.update)
			}
			time.Sleep(20 * time.Second)
		}
	})
}

// These faults show after min_healthy_time, but before the second instance would be healthy if it had to wait.
func TestPairsLetNoLateFaultThrough(t *testing.T) {
	withPairs(t, 2, func(t *testing.T, s *site) {
		leave := s.edge.visit("/", 20*time.Millisecond, func(b *table.Backend) api.RequestOutcome {
			if s.errors[b.Version()].Load() > 0 {
				return api.OutcomeError
			}
			return api.OutcomeServed
		})
		s.submit(2, 0, "")
		time.Sleep(8 * time.Second)
		if _, earlier := s.serving(); earlier > 0 {
			t.Fatal("an old instance still serves")
		}
		s.errors[s.version].Store(100)
		s.ends(api.DeploymentReverted)

		leave()
		s.leave() // Without visitors, no old instance stays for a trial.
		time.Sleep(30 * time.Second)
		s.version++
		s.Submit(routedTask("web", 2, "config {\nrun_for = \"9s\"\nexit_code = 1\n}"))
		s.ends(api.DeploymentReverted)
	})
}

func TestLongWatchOutlastsTheProgressDeadline(t *testing.T) {
	withPairs(t, 12, func(t *testing.T, s *site) {
		s.deploy(12, 0, "healthy_deadline = \"10s\"\nprogress_deadline = \"10s\"", api.DeploymentSuccessful)
	})
}

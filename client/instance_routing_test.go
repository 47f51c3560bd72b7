package client

import (
	"testing"
	"time"

	"cube/api"
)

// TestRouting probes one check every second; see TestHealth. In want, u means unknown, e early, h healthy, s a healthy
// standby and x unhealthy.
func TestRouting(t *testing.T) {
	for _, c := range []struct {
		name          string
		routingOnly   bool
		results, want string
	}{
		{"early as soon as the check passes", false, "-++++", "ueehh"},
		{"no longer early after a failure", false, "+-+", "eue"},
		{"a replica is healthy", true, "------", "uuusss"},
		{"promoted and demoted", true, "----+---", "uuushhhs"},
		{"a primary is early too", true, "++++", "eeeh"},
	} {
		p := &policy{Restart: api.DefaultRestart(), MinHealthy: 3500 * time.Millisecond, RoutesEarly: true,
			Checks: []api.Check{webCheck(func(k *api.Check) { k.RoutingOnly = c.routingOnly })}}
		a, got := run(0), ""
		a.dueChecks(p, at(0))
		for i, result := range c.results {
			failure := map[rune]string{'-': "503"}[result]
			a = step(a, evProbed{Key: a.key(), Version: 1, Began: at(i + 1), Failure: failure}, p, at(i+1))
			got += [...]string{"ue?", "h?s", "xxx"}[a.Status.Health][a.Status.Routing:][:1]
		}
		if got != c.want {
			t.Errorf("%s: after %s it is %s, want %s", c.name, c.results, got, c.want)
		}
		if before := a.Status; before.Health == api.HealthHealthy {
			a.health = nil // as after a restart of the agent
			a.dueChecks(p, at(20))
			if a = step(a, evTick{}, p, at(20)); a.Status != before {
				t.Errorf("%s: a restart of the agent changed %+v to %+v", c.name, before, a.Status)
			}
		}
	}
}

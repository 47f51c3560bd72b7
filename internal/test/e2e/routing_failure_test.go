//go:build integration

package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/tier"
	"cube/internal/test/waittest"
)

func TestRoutingAroundFailedInstances(t *testing.T) {
	t.Parallel()
	r := newRouting(t)
	r.scenario("killed", (*routing).killedInstances)
	r.scenario("one unhealthy", (*routing).oneUnhealthy)
	r.scenario("all unhealthy", (*routing).allUnhealthy)
}

// death is the period in which an instance was killed.
type death struct {
	instance string
	period
}

func (r *routing) killUnderLoad(l *load, a *api.Allocation) death {
	r.t.Helper()
	victim := r.processOf(a)
	waittest.Eventually(r.t, a.Name+" is busy", 50*time.Second, func() error {
		if !slices.ContainsFunc(l.next(20), servedBy(a.ID)) {
			return fmt.Errorf("it gets no requests")
		}
		return nil
	})
	d := death{instance: a.ID, period: period{from: time.Now()}}
	victim.kill(r.t)
	d.to = time.Now()
	r.t.Logf("killed %s on %s at %s", a.ID, a.NodeName, d.to.Format("15:04:05.000"))
	return d
}

// lostIn reports whether a request is a POST that was in flight on an instance when the instance died. The request is
// missing from the journal if the instance had not read it yet.
func (r *routing) lostIn(d death, a *answer) bool {
	reached := r.journal.reached(a.id)
	return a.method == http.MethodPost && a.status == http.StatusBadGateway &&
		d.overlaps(a) && (reached == nil || reached[0] == d.instance)
}

// killedInstances kills each instance in turn, and keeps up the load while they restart.
func (r *routing) killedInstances(t *testing.T) {
	w := workload{name: "killed", count: 6}
	instances := r.deploy(w)
	var deaths []death
	answers := r.underLoad(r.outside(w, "/work?delay=100ms"), func(l *load) {
		for _, a := range instances {
			deaths = append(deaths, r.killUnderLoad(l, a))
			r.awaitInstance(a, "restarted", func(now *api.Allocation) bool {
				return now.Restarts == 1 && now.Phase == api.PhaseRunning
			})
		}
		r.serving(w)
	}, func(a *answer) bool {
		return slices.ContainsFunc(deaths, func(d death) bool { return r.lostIn(d, a) })
	})
	repeated := those(answers, func(a *answer) bool { return len(r.journal.reached(a.id)) > 1 })
	t.Logf("%d GETs were repeated on another instance", len(repeated))
	if len(repeated) == 0 && !slices.ContainsFunc(answers, hasFailed) {
		t.Error("no request was in flight when the instances died")
	}
}

func (r *routing) oneUnhealthy(t *testing.T) {
	w := workload{name: "one", count: 3, failures: 3}
	sick := r.deploy(w)[0]
	r.withoutLoss(r.outside(w, loadPath), func(l *load) {
		r.setHealth(api.HealthUnhealthy, sick)
		changed := time.Now()
		var used time.Duration
		waittest.Eventually(r.t, "it gets no more requests", 30*time.Second, func() error {
			if late := those(l.next(loadRate), servedBy(sick.ID)); len(late) > 0 {
				used = late[len(late)-1].began.Sub(changed)
				return fmt.Errorf("it got %d", len(late))
			}
			return nil
		})
		measured(t, "time in use while unhealthy", used, 1500*time.Millisecond)
		r.setHealth(api.HealthHealthy, sick)
		r.serving(w)
	})
}

func (r *routing) allUnhealthy(*testing.T) {
	w := workload{name: "all", count: 3, failures: 3}
	instances := r.deploy(w)
	r.withoutLoss(r.outside(w, loadPath), func(l *load) {
		r.setHealth(api.HealthUnhealthy, instances...)
		r.says(0, "all instances are unhealthy", "service", w.name)
		l.next(2 * loadRate)
	})
}

// TestRoutingAfterPowerLoss removes a node without letting it close its connections. An edge can't distinguish this
// from a slow response, so one POST may be lost per open connection.
func TestRoutingAfterPowerLoss(t *testing.T) {
	t.Parallel()
	r := newRoutingWith(t, nil, nil) // The server has to notice the loss.
	w := workload{name: "web", count: 6}
	node := r.clients[2]
	lost := placedOn(r.deploy(w), node.name)
	if len(lost) == 0 {
		t.Fatalf("nothing runs on %s", node.name)
	}
	connections := 0
	answers := r.underLoad(r.outside(w, loadPath), func(*load) {
		var victims []guest
		for _, a := range lost {
			victims = append(victims, r.processOf(a))
		}
		r.router.sh(t, "ip link set dev %s nomaster", node.name)
		for _, victim := range victims {
			for line := range strings.Lines(victim.read(t, "net/tcp6")) {
				const established, handshake = "01", "03"
				if state := strings.Fields(line)[3]; state == established || state == handshake {
					connections++
				}
			}
		}
		node.host.halt()
		r.serving(w)
	}, func(a *answer) bool {
		reached := r.journal.reached(a.id)
		return a.method == http.MethodPost && a.status == http.StatusBadGateway &&
			(reached == nil || includes(lost, reached[0]))
	})
	t.Logf("%d connections were open", connections)
	if failed := those(answers, hasFailed); len(failed) > connections {
		t.Errorf("more requests failed than were in flight: %v", failed)
	}
	measured(t, "p99 of the other requests", latency(answers, 99), 1200*time.Millisecond)
}

func TestRoutingWithoutServers(t *testing.T) {
	t.Parallel()
	r := newRouting(t)
	w := workload{name: "web", count: 3, task: `restart { delay = "5m" }`}
	instances := r.deploy(w)
	byName := r.calling(r.deploy(workload{name: "caller", task: on("n1")})[0], w.name)
	r.responds(http.StatusOK, 20*time.Second, byName)
	r.servers[0].end(t, syscall.SIGKILL)

	r.withoutLoss(append(r.outside(w, loadPath), byName), func(l *load) { l.next(loadRate * tier.Size(2, 300)) })
	var d death
	r.underLoad(r.outside(w, loadPath), func(l *load) {
		d = r.killUnderLoad(l, placedOn(instances, "n1")[0])
		l.next(loadRate * tier.Size(5, 330))
	}, func(a *answer) bool { return r.lostIn(d, a) })
	byName.must(t, http.MethodPost)

	// An edge that crashes now has to rely on its saved table.
	r.edgeOn(r.edges[0]).kill(t)
	killed := time.Now()
	r.responds(http.StatusOK, 30*time.Second, r.outside(w, "/work?")[0], byName)
	measured(t, "time until the edge was back", time.Since(killed), time.Second)

	r.withoutLoss(append(r.outside(w, loadPath), byName), func(*load) {
		r.servers[0].start(t)
		r.awaitNodes()
		r.deploy(workload{name: "later"})
	})
}

// TestRoutingDuringAgentRestart restarts and upgrades the agent of an edge node. Routes and names must keep working.
func TestRoutingDuringAgentRestart(t *testing.T) {
	t.Parallel()
	r := newRouting(t)
	w := workload{name: "web", count: 3}
	r.deploy(w)
	node := r.edges[0]
	caller := r.deploy(workload{name: "caller", task: on(node.name)})[0]
	byName := r.calling(caller, w.name)
	byName.must(t, http.MethodGet)
	upgraded := filepath.Join(homeFor(t, 0), "cube")
	node.host.sh(t, "cp %s %s", binary, upgraded)
	first := r.edgeOn(node)
	r.withoutLoss(append(r.outside(w, loadPath), byName), func(l *load) {
		restart := func(s syscall.Signal) {
			node.end(t, s)
			l.next(loadRate / 2)
			node.start(t)
			r.awaitNodes()
			l.next(loadRate / 2)
		}
		restart(syscall.SIGTERM)
		restart(syscall.SIGKILL)
		if r.edgeOn(node) != first {
			t.Error("the edge did not survive its agent")
		}
		node.exe = upgraded
		restart(syscall.SIGTERM)
		waittest.Eventually(r.t, "the old edge has exited", 100*time.Second, func() error {
			_, err := node.host.try("test ! -d /proc/%s", first.pid)
			return err
		})
		r.deploy(workload{name: "later"})
	})
}

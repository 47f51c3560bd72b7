//go:build integration && long

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/agent/server/network/certificates/certtest"
	"cube/api"
	"cube/internal/test/waittest"
)

// TestRoutingDuringUpdates checks that planned changes don't drop any requests.
func TestRoutingDuringUpdates(t *testing.T) {
	t.Parallel()
	r := newRouting(t)
	r.scenario("graceful program", rollOut(workload{name: "graceful", count: 6}, "20ms"))
	r.scenario("abrupt program", rollOut(workload{name: "abrupt", count: 6, args: abrupt}, slowAnswer))
	r.scenario("single instance", (*routing).singleInstance)
	r.scenario("HTTPS", (*routing).rollOutOverTLS)
	r.scenario("stop first", (*routing).stopFirst)
	r.scenario("scale", (*routing).scaleDownAndUp)
	r.scenario("bad version", (*routing).badVersion)
	r.scenario("canary", (*routing).canaryShare)
	r.scenario("sticky", (*routing).stickyClient)
	r.scenario("host changes owner", (*routing).hostChangesOwner)
}

func rollOut(w workload, delay string) func(*routing, *testing.T) {
	return func(r *routing, t *testing.T) {
		r.deploy(w)
		r.withoutLoss(r.outside(w, "/work?delay="+delay), func(*load) { r.replace(&w) })
	}
}

// singleInstance checks that requests don't wait for the replacement, because the old instance serves until then.
func (r *routing) singleInstance(t *testing.T) {
	w := workload{name: "single", args: abrupt}
	old := r.deploy(w)[0]
	answers := r.withoutLoss(r.outside(w, loadPath), func(*load) { r.replace(&w) })
	started := r.of(w.name)[0].StartedAt
	if !slices.ContainsFunc(answers, func(a *answer) bool { return a.ended.After(started) && a.Instance == old.ID }) {
		t.Error("the old instance didn't serve until the new one had started")
	}
	measured(t, "p99", p99WithoutStalls(t, answers), 200*time.Millisecond)
}

func (r *routing) rollOutOverTLS(t *testing.T) {
	w := workload{name: "secure", count: 2, args: abrupt}
	pair := certtest.SelfSigned(t, 1000*time.Hour, w.host())
	r.does("certificate", "set", w.name, "-cert", write(t, "cert.pem", pair.Chain),
		"-key", write(t, "key.pem", pair.Key))
	w.tls = &tls.Config{ServerName: w.host(), RootCAs: x509.NewCertPool()}
	w.tls.RootCAs.AppendCertsFromPEM([]byte(pair.Chain))
	rollOut(w, slowAnswer)(r, t)
}

// stopFirst leaves a gap without any instance, during which requests have to wait.
func (r *routing) stopFirst(t *testing.T) {
	w := workload{name: "gap", args: abrupt, update: `order = "stop-first"`}
	old := r.deploy(w)[0]
	// Edges wait for ten seconds. A busy machine can need longer than that to replace a container.
	answers := r.underLoad(r.outside(w, loadPath), func(*load) { r.replace(&w) }, func(a *answer) bool {
		return a.status == http.StatusServiceUnavailable && a.took() >= 10*time.Second
	})
	started := r.of(w.name)[0].StartedAt
	if !slices.ContainsFunc(answers, func(a *answer) bool { return a.began.Before(started) && a.Instance != old.ID }) {
		t.Error("no request had to wait for the new instance")
	}
}

func (r *routing) scaleDownAndUp(*testing.T) {
	w := workload{name: "scaled", count: 6, args: abrupt}
	r.deploy(w)
	r.withoutLoss(r.outside(w, "/work?delay="+slowAnswer), func(*load) {
		for _, w.count = range []int{2, 6} {
			r.does("task", "scale", w.name, fmt.Sprint(w.count))
			r.serving(w)
		}
	})
}

// TestRoutingDuringDrain empties a plain node and then an edge node, and fills each of them again.
func TestRoutingDuringDrain(t *testing.T) {
	t.Parallel()
	r := newRouting(t)
	w := workload{name: "web", count: 6, args: abrupt, task: "migrate { max_parallel = 2 }"}
	r.deploy(w)
	ready := r.outside(w, "/.well-known/cube/ready?")
	for _, node := range []string{"n3", "n1"} {
		if len(placedOn(r.of(w.name), node)) == 0 {
			t.Fatalf("nothing runs on %s", node)
		}
		r.withoutLoss(r.outside(w, "/work?delay="+slowAnswer), func(*load) {
			r.does("node", "drain", node)
			if left := placedOn(r.serving(w), node); len(left) > 0 {
				t.Errorf("still on %s: %s", node, names(left))
			}
			if node == "n1" {
				r.responds(http.StatusServiceUnavailable, 20*time.Second, ready[0])
			}
			r.does("node", "eligibility", "-enable", node)
			r.responds(http.StatusOK, 20*time.Second, ready...)
			if out := r.does("rebalance"); len(placedOn(r.serving(w), node)) == 0 {
				t.Errorf("nothing moved to %s:\n%s", node, out)
			}
		})
	}
}

// badVersion deploys a program that answers requests, but never passes its check.
func (r *routing) badVersion(t *testing.T) {
	w := workload{name: "reverted", count: 3, update: "auto_revert = true"}
	good := r.deploy(w)
	bad := w
	bad.args = `"-health", "500"`
	bad.update += "\nhealthy_deadline = \"6s\""
	answers := r.withoutLoss(r.outside(w, loadPath), func(*load) {
		r.says(2, "", "task", "run", r.file(bad))
		r.comesToSay(50*time.Second, "rolled back to version 1", "task", "history", w.name)
		r.serving(w)
	})
	if stray := those(answers, func(a *answer) bool { return !includes(good, a.Instance) }); len(stray) > 0 {
		t.Errorf("%d requests did not go to the good version, such as %s", len(stray), stray[0])
	}
}

func (r *routing) canaryShare(t *testing.T) {
	w := workload{name: "canary", count: 3, route: `canary = "5%"`, update: "canary = 1\nauto_revert = true"}
	stable := r.deploy(w)
	toCanary := func(a *answer) bool { return !includes(stable, a.Instance) }
	r.rate = 3 * loadRate // The sample is large.
	defer func() { r.rate = loadRate }()
	r.withoutLoss(r.outside(w, loadPath), func(l *load) {
		w.revision++
		r.does("task", "run", "-detach", r.file(w))
		r.serving(workload{name: w.name, count: 4})
		// After a stall, an edge may briefly avoid the canary, so take another sample. Retrying can't hide a share that
		// is really wrong.
		waittest.Eventually(r.t, "the canary gets its share", time.Minute, func() error {
			sample := l.next(20000)
			n := float64(len(sample))
			share := float64(len(those(sample, toCanary))) / n
			t.Logf("the canary got %.2f%% of %d requests", 100*share, len(sample))
			if tolerance := 6.4 * math.Sqrt(0.05*0.95/n); math.Abs(share-0.05) > tolerance {
				return fmt.Errorf("want 5%% ± %.2f", 100*tolerance)
			}
			return nil
		})
		r.does("deployment", "fail", w.name)
		r.serving(w)
		if stray := those(l.next(500), toCanary); len(stray) > 0 {
			t.Errorf("after the revert: %s", stray[0])
		}
	})
}

func (r *routing) stickyClient(t *testing.T) {
	w := workload{name: "sticky", count: 2, route: "sticky = true"}
	r.deploy(w)
	edges := r.outside(w, "/work?")
	stick := func() *answer {
		first := edges[0].must(t, http.MethodPost)
		if first.cookie == "" {
			t.Fatal("the response has no cookie")
		}
		for _, edge := range edges {
			edge.header = "Cookie: " + first.cookie + "\r\n"
			for range 20 {
				if a := edge.must(t, http.MethodPost); a.Instance != first.Instance {
					t.Fatalf("%s; the cookie is for %s", a, first.Instance)
				}
			}
		}
		return first
	}
	before := stick()
	r.replace(&w)
	if after := stick(); after.cookie == before.cookie {
		t.Errorf("the new instance has the same cookie, %s", after.cookie)
	}
}

func (r *routing) hostChangesOwner(t *testing.T) {
	owner, rival := workload{name: "owner"}, workload{name: "rival"}
	edges := r.outside(owner, "/work?")
	withHost := func(w workload, host string) string {
		return write(t, w.name+".hcl", strings.Replace(w.String(), w.host(), host, 1))
	}
	leadsTo := func(instance *api.Allocation) {
		t.Helper()
		r.responds(http.StatusOK, 20*time.Second, edges...)
		for _, edge := range edges {
			if a := edge.must(t, http.MethodGet); a.Instance != instance.ID {
				t.Errorf("%s; want %s", a, instance.Name)
			}
		}
	}
	first := r.deploy(owner)[0]
	r.says(1, `job "owner"`, "task", "run", withHost(rival, owner.host()))
	leadsTo(first)
	r.does("task", "run", withHost(owner, "elsewhere.test"))
	r.responds(http.StatusNotFound, 20*time.Second, edges...)
	r.does("task", "run", withHost(rival, owner.host()))
	leadsTo(r.of(rival.name)[0])
}

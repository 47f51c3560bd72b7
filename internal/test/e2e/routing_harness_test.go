//go:build integration

package e2e

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/tier"
	"cube/internal/test/waittest"
)

// routing is a site with three nodes. The first two are edges, so they forward to both local and remote instances.
type routing struct {
	*site
	edges   []*process
	journal *journal
	rate    int // load in requests per second
}

// newRouting starts a site whose server won't mark a node as down just because the machine stalls.
func newRouting(t *testing.T, edgeFlags ...string) *routing {
	t.Helper()
	r := newRoutingWith(t, nil, edgeFlags)
	r.applySettings(patientSettings)
	return r
}

func newRoutingWith(t *testing.T, serverFlags, edgeFlags []string) *routing {
	t.Helper()
	edgeFlags = append(edgeFlags, "-edge")
	s := newSite(t, newRouter(t), serverFlags, edgeFlags, edgeFlags, nil)
	t.Cleanup(func() {
		for _, node := range s.clients {
			if log, err := os.ReadFile(edgeFile(node, "edge.log")); err == nil && t.Failed() {
				t.Logf("end of the edge's log on %s:\n%s", node.name, tail(string(log), 20))
			}
		}
	})
	return &routing{site: s, edges: s.clients[:2], journal: newJournal(t, s.router), rate: loadRate}
}

// scenario runs a subtest. Subtests share the cluster, but each has its own jobs.
func (r *routing) scenario(name string, test func(*routing, *testing.T)) {
	parent := r.t
	defer func() { r.t = parent }()
	parent.Run(name, func(t *testing.T) {
		r.t = t
		defer r.stopJobs()
		test(r, t)
	})
}

func (r *routing) stopJobs() {
	jobs, _, err := r.up().ListJobs(r.t.Context(), api.Query{})
	if err != nil {
		r.t.Error(err)
	}
	for _, job := range jobs {
		if !job.Stopped {
			r.does("task", "stop", "-detach", job.Name)
		}
	}
}

// abrupt makes hello drop its requests on SIGTERM, so they only succeed if Cube drains the instance before stopping it.
const abrupt = `"-abrupt"`

// slowAnswer is longer than Docker takes to deliver a signal. Faster requests often survive a stop even without
// draining.
const slowAnswer = "250ms"

// workload describes a task that is reachable as NAME.test from outside, and as NAME:80 from inside.
type workload struct {
	name     string
	count    int // default: 1
	revision int // changing it replaces the instances
	failures int // failed checks before an instance is unhealthy; the default tolerates a stall
	args     string
	tls      *tls.Config // client config; if set, the route uses the certificate named after the workload
	// These are added to the blocks of the task file.
	task, route, update string
}

func (w workload) host() string { return w.name + ".test" }

func (w workload) String() string {
	certificate := "off"
	if w.tls != nil {
		certificate = w.name
	}
	return fmt.Sprintf(`task %q {
  image = %q
  count = %d
  args  = ["-listen", ":80", %s]
  env   = { REVISION = "%d", HELLO_JOURNAL = %q }
  drain = "10m" # the default would cut the requests of a stalled machine
  port "http" { to = 80 }
  resources {
    cpu    = 0.05
    memory = 256
  }
  spread {
    attribute = "node.name"
    weight    = 100
  }
  check "up" {
    type     = "http"
    port     = "http"
    path     = "/healthz"
    interval = "1s"

    failures_before_critical = %d
  }
  route %q {
    port = "http"
    tls  = %q
    %s
  }
  update {
    max_parallel     = 2
    min_healthy_time = "200ms"
    %s
  }
  %s
}
`, w.name, helloimage.Tag, max(w.count, 1), w.args, w.revision, journalAddress, cmp.Or(w.failures, 60), w.host(),
		certificate, w.route, w.update, w.task)
}

func (r *routing) file(w workload) string { return write(r.t, w.name+".hcl", w.String()) }

// deploy runs a workload and returns its instances once they are serving and all older ones have stopped.
func (r *routing) deploy(w workload) []*api.Allocation {
	r.t.Helper()
	r.does("task", "run", r.file(w))
	return r.serving(w)
}

// replace rolls out a new revision.
func (r *routing) replace(w *workload) []*api.Allocation {
	r.t.Helper()
	old := r.of(w.name)
	w.revision++
	now := r.deploy(*w)
	for _, a := range old {
		if includes(now, a.ID) {
			r.t.Fatalf("%s was not replaced", a.Name)
		}
	}
	return now
}

// serving waits until the workload has exactly the desired number of instances, and each one has responded through
// every edge.
func (r *routing) serving(w workload) (instances []*api.Allocation) {
	r.t.Helper()
	seen := map[[2]string]bool{}
	waittest.Eventually(r.t, w.name+" is serving", generous, func() error {
		instances = r.of(w.name)
		if len(instances) != max(w.count, 1) {
			return fmt.Errorf("instances: %s", names(instances))
		}
		for _, edge := range r.outside(w, "/work?") {
			for _, instance := range instances {
				if instance.Health != api.HealthHealthy || instance.Desired != api.DesiredRun {
					return fmt.Errorf("not healthy: %+v", instance)
				}
				a := edge.ask(http.MethodGet)
				seen[[2]string{edge.address, a.Instance}] = true
				if !seen[[2]string{edge.address, instance.ID}] {
					return fmt.Errorf("no answer from %s, only %s", instance.Name, a)
				}
			}
		}
		return nil
	})
	return instances
}

func includes(instances []*api.Allocation, id string) bool {
	return slices.ContainsFunc(instances, func(a *api.Allocation) bool { return a.ID == id })
}

func placedOn(instances []*api.Allocation, node string) []*api.Allocation {
	return slices.DeleteFunc(slices.Clone(instances), func(a *api.Allocation) bool { return a.NodeName != node })
}

// outside returns one target for each edge.
func (r *routing) outside(w workload, path string) (targets []*target) {
	port := ":80"
	if w.tls != nil {
		port = ":443"
	}
	for _, edge := range r.edges {
		targets = append(targets,
			&target{from: r.router.network, address: edge.bind + port, host: w.host(), path: path, tls: w.tls})
	}
	return targets
}

// direct returns a target that bypasses the edges.
func (r *routing) direct(a *api.Allocation, path string) *target {
	return &target{from: r.nodeOf(a).network, address: hostPortOf(a), host: "direct", path: path}
}

// calling returns a target that makes the instance call another host, using its own resolver.
func (r *routing) calling(caller *api.Allocation, host string) *target {
	return r.direct(caller, "/relay?to=http://"+host+"/work")
}

// responds waits until all targets answer with the status.
func (r *routing) responds(status int, within time.Duration, targets ...*target) {
	r.t.Helper()
	waittest.Eventually(r.t, fmt.Sprint(targets[0].host, targets[0].path, " returns ", status), within, func() error {
		for _, to := range targets {
			if a := to.ask(http.MethodGet); a.status != status {
				return fmt.Errorf("%s", a)
			}
		}
		return nil
	})
}

// setHealth changes how the instances respond to their health check, and waits until the server sees the change.
func (r *routing) setHealth(want api.HealthStatus, instances ...*api.Allocation) {
	r.t.Helper()
	path := "/healthz?status=500"
	if want == api.HealthHealthy {
		path = "/healthz?status=200"
	}
	for _, a := range instances {
		r.direct(a, path).must(r.t, http.MethodPost)
	}
	for _, a := range instances {
		r.awaitInstance(a, fmt.Sprint(want), func(now *api.Allocation) bool { return now.Health == want })
	}
}

func (r *routing) awaitInstance(a *api.Allocation, what string, reached func(*api.Allocation) bool) {
	r.t.Helper()
	waittest.Eventually(r.t, a.Name+" is "+what, 150*time.Second, func() error {
		if now, _, err := r.up().Allocation(r.t.Context(), a.ID, api.Query{}); err != nil || !reached(now) {
			return fmt.Errorf("%+v, %v", now, err)
		}
		return nil
	})
}

// guest is a process on a machine.
type guest struct {
	host *machine
	pid  string // as the machine sees it
}

func (r *routing) nodeOf(a *api.Allocation) *machine {
	return r.clients[slices.IndexFunc(r.clients, func(p *process) bool { return p.name == a.NodeName })].host
}

func (r *routing) processOf(a *api.Allocation) guest {
	r.t.Helper()
	host := r.nodeOf(a)
	return guest{host, host.sh(r.t, "docker inspect -f {{.State.Pid}} $(docker ps -qf label=cube.alloc=%s)", a.ID)}
}

func edgeFile(node *process, name string) string {
	return filepath.Join(node.dir, "client", "edge", name)
}

func (r *routing) edgeOn(node *process) guest {
	r.t.Helper()
	return guest{node.host, node.host.sh(r.t, "cat %s", edgeFile(node, "pid"))}
}

func (g guest) proc(name string) string { return g.host.path("/proc/" + g.pid + "/" + name) }

func (g guest) network() network { return network(g.proc("ns/net")) }

func (g guest) read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(g.proc(name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// kill sends SIGKILL and returns when the process is gone.
func (g guest) kill(t *testing.T) {
	t.Helper()
	g.host.sh(t, "kill -9 %s; while [ -d /proc/%[1]s ]; do sleep 0.005; done", g.pid)
}

// memory returns the resident memory in KiB, without the program's code.
func (g guest) memory(t *testing.T) int {
	t.Helper()
	_, rest, _ := strings.Cut(g.read(t, "status"), "RssAnon:")
	number, _, _ := strings.Cut(rest, "kB")
	kib, err := strconv.Atoi(strings.TrimSpace(number))
	if err != nil {
		t.Fatal(err)
	}
	return kib
}

// measured logs a measurement, and fails the test if it is ten times the goal. Only a long test has the machine to
// itself. Beside other tests, a process may not run for seconds, so there a time only shows whether something hangs.
func measured[T int | time.Duration](t *testing.T, what string, got, goal T) {
	t.Helper()
	t.Logf("%s: %v (goal: %v)", what, got, goal)
	limit := 10 * goal
	if _, isTime := any(got).(time.Duration); isTime {
		limit = max(limit, T(tier.Size(30*time.Second, 0)))
	}
	if got > limit {
		t.Errorf("%s is over its limit of %v", what, limit)
	}
}

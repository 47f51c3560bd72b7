package scale

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/tools/bench/cluster"
	"cube/internal/tools/bench/fleet"
	"cube/internal/tools/bench/result"
)

// fleetConfigVariable replaces the configuration of the fleet process.
const fleetConfigVariable = "CUBE_TEST_FLEET_CONFIG"

// TestMain also serves as the entry point for the fleet process, because fleet.Start re-executes the current binary.
func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == fleet.Command {
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT)
		defer stop()
		var in io.Reader = os.Stdin
		if config := os.Getenv(fleetConfigVariable); config != "" {
			bufio.NewScanner(in).Scan() // discard the real one
			in = strings.NewReader(config)
		}
		if err := fleet.Serve(ctx, in, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(test(m))
}

// cube is the path of the binary for all tests. TestMain builds it.
var cube string

func test(m *testing.M) int {
	dir, err := os.MkdirTemp("", "cube-bench-")
	if err == nil {
		defer os.RemoveAll(dir)
		cube = filepath.Join(dir, "cube")
		err = cluster.Build(context.Background(), cube)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// small returns a cluster that is small enough for a test. Its election timeouts are long, because the machine may be
// busy with other tests.
func small(t *testing.T, servers, nodes int) Config {
	return Config{
		Cluster: cluster.Config{Servers: servers, Cube: cube, Dir: t.TempDir(), Debug: true,
			Settings: &api.Settings{Scheduling: api.SchedulingSettings{DisconnectAfter: "2s"}}},
		Nodes: nodes, Classes: 2, Concurrency: 4, Node: api.Resources{CPU: 8000, Memory: 30 << 10, Disk: 100 << 10},
		Timeout: 3 * time.Minute, Progress: t.Logf,
	}
}

// want checks metrics that do not depend on the speed of the machine.
func want(t *testing.T, r *result.Result, metrics map[string]float64) {
	t.Helper()
	for name, v := range metrics {
		if f, ok := r.Metric(name); !ok || f.Value != v {
			t.Errorf("%s: %v (ok %v), want %v", name, f.Value, ok, v)
		}
	}
}

// positive checks that metrics were measured at all.
func positive(t *testing.T, r *result.Result, names ...string) {
	t.Helper()
	for _, name := range names {
		if f, ok := r.Metric(name); !ok || f.Value <= 0 {
			t.Errorf("%s: %v (ok %v), want more than 0", name, f.Value, ok)
		}
	}
}

// TestBurst runs the scenario used by c1m and c100k, with profiling enabled. Run itself fails if instances are missing.
func TestBurst(t *testing.T) {
	cfg := small(t, 3, 10)
	cfg.Profile = t.TempDir()
	r, err := Burst{Name: "burst", Jobs: 6, Count: 50, CPU: 0.03, Memory: 100}.Run(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	want(t, r, map[string]float64{"elections during the run": 0, "placements rejected at commit": 0})
	positive(t, r, "placed", "running", "submit to placed per job, p50", "submit to running per job, p99",
		"all instances running after",
		"peak RSS of the leader", "log size per instance", "snapshot size per instance", "node reports",
		"memory per simulated instance", "goroutines per node without instances")
	empty, _ := r.Metric("goroutines per node without instances")
	// each node runs 30 instances
	if full, _ := r.Metric("goroutines per node with instances"); full.Value > empty.Value+10 {
		t.Errorf("%v goroutines per node with 30 instances and %v without: instances must not need goroutines",
			full.Value, empty.Value)
	}
	for _, name := range []string{"leader.cpu", "leader.heap", "follower.cpu", "fleet.cpu", "fleet.heap"} {
		if info, err := os.Stat(cfg.Profile + "/" + name); err != nil || info.Size() == 0 {
			t.Errorf("profile %s: %v", name, err)
		}
	}
}

// TestChurn replaces instances for two seconds. Run itself fails if instances are missing at the end.
func TestChurn(t *testing.T) {
	c := Churn{Steady: Steady{Instances: 150}, Rate: 50, Count: 5, Lifetime: time.Second, Duration: 2 * time.Second}
	r, err := c.Run(t.Context(), small(t, 1, 6))
	if err != nil {
		t.Fatal(err)
	}
	want(t, r, map[string]float64{"elections during the run": 0})
	positive(t, r, "instances replaced", "submit to running per job, p50", "submit to running per job, p99")
}

func TestIdle(t *testing.T) {
	r, err := Idle{Steady: Steady{Instances: 30}, Duration: time.Second}.Run(t.Context(), small(t, 1, 3))
	if err != nil {
		t.Fatal(err)
	}
	want(t, r, map[string]float64{"elections during the run": 0})
	positive(t, r, "goroutines of the leader", "RSS of the leader", "cube status, again")
}

func TestNodeLoss(t *testing.T) {
	r, err := NodeLoss{Steady: Steady{Instances: 60}, Lost: 2}.Run(t.Context(), small(t, 1, 6))
	if err != nil {
		t.Fatal(err)
	}
	positive(t, r, "instances lost", "kill to first node declared down",
		"first node declared down to all instances replaced")
}

// TestFleetFails checks that a run fails immediately with the fleet's error instead of timing out.
func TestFleetFails(t *testing.T) {
	cfg := small(t, 1, 1)
	// This many nodes would exceed any open file limit, and the servers would not issue an invitation for them.
	t.Setenv(fleetConfigVariable, `{"Nodes": 1000000000000}`)
	_, err := Burst{Name: "burst", Jobs: 1, Count: 1}.Run(t.Context(), cfg)
	if err == nil || !strings.Contains(err.Error(), "the nodes need") ||
		!strings.Contains(err.Error(), "ulimit -n") {
		t.Errorf("got %v", err)
	}
}

func TestFramework(t *testing.T) {
	r, err := Framework{Runs: 60, Parallel: 10, RunFor: time.Millisecond}.Run(t.Context(), small(t, 1, 4))
	if err != nil {
		t.Fatal(err)
	}
	positive(t, r, "runs", "dispatch to result, less the run itself, p50", "peak RSS of the leader",
		"submit to running in another namespace, p50")
}

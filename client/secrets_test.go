package client

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/core/link"
	"cube/client/driver"
	"cube/client/security/memfile"
	"cube/client/workloads/health/probe"
	"cube/internal/protocol/rpc"
)

func TestCheckOutputIsRedacted(t *testing.T) {
	for _, value := range []string{"hunter2", "two  spaces", "first line\nsecond line", strings.Repeat("long", 500)} {
		inWorld(t, func(t *testing.T, w *world) {
			j := job(nil)
			j.Tasks[0].Env = map[string]string{"DB": api.SecretPlaceholder("db")}
			j.Tasks[0].Checks = []api.Check{{Name: "db", Type: api.CheckExec, Command: []string{"login"},
				Interval: time.Second, Timeout: time.Second}}
			j.Canonicalize()
			w.tune = func(c *Config) {
				c.Connect = func(ctx context.Context, addr string, h link.Hello) (link.Conn, error) {
					conn, err := w.s.connect(ctx, addr, h)
					return secretConn{conn, func() (*rpc.SecretAnswer, error) {
						return &rpc.SecretAnswer{Inputs: map[string]api.Inputs{"": j.Tasks[0].Inputs()},
							Values: map[string][]byte{"db": []byte(value), "prefix": []byte("hunter")}}, nil
					}}, err
				}
				c.Probe = func(ctx context.Context, spec *api.Check, target probe.Target) string {
					target.Exec = func(_ context.Context, _ []string, out io.Writer) (int, error) {
						_, err := io.WriteString(out, "wrong password "+value)
						return 1, err
					}
					return probe.New().Probe(ctx, spec, target)
				}
			}
			w.up()
			id := w.s.place(w.c.id, j, 0)
			w.after(30 * time.Second)
			if got := wording.Reason(w.s.status(id).Message); !strings.HasSuffix(got, "wrong password <sensitive>") {
				t.Errorf("%.20q: the status is %q", value, got)
			}
		})
	}
}

func TestSensitiveCheckWaitsForItsValue(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const field = "check.db.command[1]"
		j := job(nil)
		j.Tasks[0].SensitiveValues = api.SensitiveValues{field: "sealed"}
		j.Tasks[0].Checks = []api.Check{{Name: "db", Type: api.CheckExec, Command: []string{"login", api.RedactedValue},
			Interval: time.Second, Timeout: time.Second}}
		var away atomic.Bool
		var probes atomic.Int32
		w.tune = func(c *Config) {
			c.Connect = func(ctx context.Context, addr string, h link.Hello) (link.Conn, error) {
				conn, err := w.s.connect(ctx, addr, h)
				return secretConn{conn, func() (*rpc.SecretAnswer, error) {
					if away.Load() {
						return nil, api.Errorf(api.CodeUnavailable, "no leader")
					}
					opened := api.Inputs{SensitiveValues: api.SensitiveValues{field: "hunter2"}}
					return &rpc.SecretAnswer{Inputs: map[string]api.Inputs{"": opened}}, nil
				}}, err
			}
			c.Probe = func(_ context.Context, spec *api.Check, _ probe.Target) string {
				probes.Add(1)
				if spec.Command[1] != "hunter2" {
					t.Errorf("the check ran %q", spec.Command)
				}
				return ""
			}
		}
		w.up()
		id := w.s.place(w.c.id, j, 0)
		w.after(30 * time.Second)
		w.down()
		away.Store(true)
		w.up()
		w.after(time.Minute)
		probes.Store(0)
		away.Store(false)
		w.after(2 * time.Minute)
		w.wantPhase(id, 0, api.PhaseRunning)
		if probes.Load() == 0 {
			t.Error("the check did not resume")
		}
	})
}

// secretConn is a session whose server answers queries for secrets with a function.
type secretConn struct {
	link.Conn
	answer func() (*rpc.SecretAnswer, error)
}

func (c secretConn) AllocationSecrets(context.Context, *rpc.SecretQuery) (*rpc.SecretAnswer, error) {
	return c.answer()
}

func TestInstanceWaitsForSecretsOnlyOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		j := job(map[string]any{"run_for": "1m"})
		j.Tasks[0].Env = map[string]string{"DB": api.SecretPlaceholder("db")}
		j.Canonicalize()
		var available atomic.Bool
		w.tune = func(c *Config) {
			c.Connect = func(ctx context.Context, addr string, h link.Hello) (link.Conn, error) {
				conn, err := w.s.connect(ctx, addr, h)
				return secretConn{conn, func() (*rpc.SecretAnswer, error) {
					if !available.Swap(false) {
						return nil, api.Errorf(api.CodeUnavailable, "no leader")
					}
					return &rpc.SecretAnswer{Inputs: map[string]api.Inputs{"": j.Tasks[0].Inputs()},
						Values: map[string][]byte{"db": []byte("hunter2")}}, nil
				}}, err
			}
		}
		w.up()
		id := w.s.place(w.c.id, j, 0)
		w.after(10 * time.Minute)
		w.wantMessage(id, 0, api.PhasePreparing, "waiting for a server to provide secrets")
		available.Store(true)
		w.after(100 * time.Second)
		w.wantPhase(id, 1, api.PhaseRunning)

		waiting := w.s.place(w.c.id, j, 1)
		w.after(time.Minute)
		w.s.stop(waiting)
		w.after(time.Minute)
		if s := w.s.status(waiting); !s.Phase.Terminal() {
			t.Errorf("an instance that waits for secrets did not stop: %+v", s)
		}
	})
}

// flakySignals is a driver that fails to send the first signal.
type flakySignals struct {
	driver.Driver
	attempts *atomic.Int32
}

func (d flakySignals) Signal(context.Context, driver.Handle, string) error {
	if d.attempts.Add(1) == 1 {
		return errors.New("the engine is busy")
	}
	return nil
}

func TestTemplatesFollowTheNode(t *testing.T) {
	for _, c := range []struct {
		mode     string
		restarts uint32
		signals  int32
	}{{api.ChangeRestart, 1, 0}, {api.ChangeSignal, 0, 2}, {api.ChangeNoop, 0, 0}} {
		inWorld(t, func(t *testing.T, w *world) {
			var signals atomic.Int32
			restartIn := func(rack string) {
				w.down()
				w.tune = func(c *Config) {
					c.Meta = map[string]string{"rack": rack}
					c.NewDrivers = func(o driver.Owner) ([]driver.Driver, error) {
						return []driver.Driver{flakySignals{w.engine.Driver(o), &signals}}, nil
					}
				}
				w.up()
				w.after(time.Minute)
			}
			restartIn("first")
			j := job(nil)
			files := []string{"/etc/rack", "/secrets/rack"}
			for _, file := range files {
				j.Tasks[0].Templates = append(j.Tasks[0].Templates,
					api.Template{Destination: file, Data: "${meta.rack}", ChangeMode: c.mode})
			}
			j.Canonicalize()
			id := w.s.place(w.c.id, j, 0)
			w.after(time.Minute)
			restartIn("first")
			restartIn("new")
			w.wantPhase(id, c.restarts, api.PhaseRunning)
			if got := signals.Load(); got != c.signals {
				t.Errorf("%s: %d attempts to signal, want %d", c.mode, got, c.signals)
			}
			dir, err := w.c.files.Open(memfile.Owner{Allocation: id}, "", memfile.Mounted)
			if err != nil {
				t.Fatal(err)
			}
			for _, file := range files {
				if got, err := os.ReadFile(dir.Path(file)); string(got) != "new" {
					t.Errorf("%s: %s contains %q, %v", c.mode, file, got, err)
				}
			}
			crashed := memfile.Owner{Allocation: id + 1} // as if left behind by a crash
			if _, err := w.c.files.Open(crashed, "", memfile.Mounted); err != nil {
				t.Fatal(err)
			}
			restartIn("new")
			w.s.stop(id)
			w.after(time.Minute)
			if left := w.c.files.Allocations(); len(left) > 0 {
				t.Errorf("%s: allocations %v still have files", c.mode, left)
			}
		})
	}
}

func TestFilesAreRefreshedAfterVolumeIsRemoved(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		j := job(nil)
		j.Tasks[0].Templates = []api.Template{{Destination: "/rack", Data: "${meta.rack}", ChangeMode: api.ChangeNoop}}
		id := w.removeMountedVolume(j)
		dir, err := w.c.files.Open(memfile.Owner{Allocation: id}, "", memfile.Mounted)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(dir.Path("/rack")); string(got) != "new" {
			t.Errorf("the file contains %q, %v", got, err)
		}
		w.s.stop(id)
		w.after(time.Minute)
	})
}

//go:build integration

package sandbox

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/cgroup"
	"cube/client/driver/drivertest"
	"cube/client/driver/supervised"
	"cube/internal/test/hello/helloimage"
)

// TestMain also implements the supervisor, because the driver starts this test binary again.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "supervise" {
		os.Exit(Supervise(os.Args[2:]))
	}
	m.Run()
}

type harness struct {
	*drivertest.Programs
	*Driver
}

func newHarness(t *testing.T) *harness {
	s := &harness{}
	s.Programs = drivertest.NewPrograms(t, func(owner driver.Owner) driver.Driver {
		s.Driver = open(t, owner, t.TempDir())
		return s.Driver
	})
	return s
}

func open(t testing.TB, owner driver.Owner, dir string) *Driver {
	t.Helper()
	d, err := New(supervised.Config{Owner: owner, Dir: filepath.Join(dir, "exec")}, Exec{}, "/usr/share")
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestSandboxContract(t *testing.T) {
	const hello = "/artifacts/hello"
	binary, err := helloimage.Binary(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	drivertest.Run(t, drivertest.Harness{
		Engine: func(t *testing.T) drivertest.Open {
			dir := t.TempDir()
			return func(t *testing.T, owner driver.Owner) driver.Driver {
				return open(t, owner, filepath.Join(dir, owner.ClusterID+owner.NodeID))
			}
		},
		Configure: func(c *driver.Config, p drivertest.Program) {
			c.Args = p.Flags()
			drivertest.Attach(c)
			if p.Serve {
				c.Env["CUBE_PORT_http"] = fmt.Sprint(c.Attachment.Ports[0].To)
			}
			c.Volumes = []driver.Volume{{Path: binary, Destination: hello, ReadOnly: true}}
			c.Command = hello
		},
		Command: func(p drivertest.Program) []string { return append([]string{hello}, p.Flags()...) },
		Break:   func(c *driver.Config) { c.Command = "/no/such/program" },
		Ports:   true, Surrounding: true, Pauses: true, OOM: true, Counts: true,
	})
}

func TestSandboxIsolates(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	for script, want := range map[string]string{
		`ls -A /usr/share; ls -d /var /root /etc/shadow /tmp/*`:                "",
		`set -- /proc/[0-9]*; echo $#`:                                         "2",
		`readlink /proc/1/fd/3; ls /proc/$$/fd`:                                "0 1 2",
		`grep -E '^(CapBnd|NoNewPrivs|Seccomp):' /proc/self/status | cut -f2`:  "0000000000000000 1 2",
		`unshare -U true || echo refused`:                                      "refused",
		`for d in / /usr /etc /dev /tmp ~; do touch $d/x && echo $d; done`:     "/tmp /home/task",
		`cat /dev/zero >/tmp/x; du -m /tmp/x`:                                  "32 /tmp/x",
		`cd /sys/fs/cgroup; cat pids.max pids/pids.max`:                        "4096",
		`grep -c : /proc/net/tcp; test ! -e /sys/class/net/eth0 && echo alone`: "0 alone",
		`ls -A /usr/local/etc`:                                                 "",
		`id -un >/dev/stdout`:                                                  "task",
	} {
		got := s.Complete(s.Command("sh", "-c", "exec 2>/dev/null; "+script+"; true"))
		if strings.Join(strings.Fields(got), " ") != want {
			t.Errorf("%s printed %q, want %q", script, got, want)
		}
	}
}

func TestSandboxTakesOverAMovedVolume(t *testing.T) {
	t.Parallel()
	volume := t.TempDir()
	if err := errors.Join(os.Chmod(volume, 0o777), os.WriteFile(volume+"/container", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	users := ""
	for range 2 {
		node := newHarness(t)
		c := node.Command("sh", "-ec", `umask 77; cd /data; mkdir -p a; id -u >>a/b; cat a/b; test ! -r container`)
		c.Volumes = []driver.Volume{{Path: volume, Destination: "/data"}}
		users = node.Complete(c)
	}
	if ids := strings.Fields(users); len(ids) != 2 || ids[0] == ids[1] {
		t.Errorf("the file has %q, want two different users", users)
	}
}

func TestSandboxKeepsItsEnvironmentOffTheDisk(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	c := s.Command("env", "-i", "sleep", "600")
	c.Env = map[string]string{"SECRET": "swordfish"}
	var out strings.Builder
	_, err := s.Exec(s.Ctx, s.Launch(c), &driver.ExecRequest{Command: []string{"printenv", "SECRET"}, Stdout: &out})
	if err != nil || out.String() != "swordfish\n" {
		t.Errorf("a command got %q, %v", &out, err)
	}
	if found, _ := exec.Command("grep", "-rl", "swordfish", c.Dir).Output(); len(found) > 0 {
		t.Errorf("the secret is in %s", found)
	}
}

func TestSandboxOnlyForwardsItsOwnPorts(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	_, err = s.DialPort(s.Ctx, s.Launch(s.Command("sleep", "600")), uint16(other.Addr().(*net.TCPAddr).Port))
	if api.CodeOf(err) != api.CodeConflict {
		t.Errorf("dialing another program's port returned %v", err)
	}
}

func TestSandboxEndsWithItsSupervisor(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	h := s.Launch(s.Command("sh", "-c", "setsid sleep 600 & sleep 600"))
	run, err := s.Running(h)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(run.Supervisor.PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	s.AwaitExit(h)
	if err := s.Remove(s.Ctx, h); err != nil {
		t.Fatal(err)
	}
	for _, pattern := range []string{"/cube/", "/*/cube/"} {
		if left, _ := filepath.Glob(cgroup.Root + pattern + s.RunName(h.Key)); len(left) > 0 {
			t.Errorf("cgroups are left: %v", left)
		}
	}
}

func TestSandboxSurvivesItsProcessLimit(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	h := s.Launch(s.Command("sh", "-c",
		`trap 'i=0; while [ $((i+=1)) -lt 9999 ]; do kill 1; done; exit 7' TERM; sleep 600 & echo ready; wait`))
	s.FirstLine(h)
	limit := "/cube/" + s.RunName(h.Key) + "/pids.max"
	if supervised.CgroupVersion(cgroup.Root) == "v1" {
		limit = "/pids" + limit
	}
	if err := errors.Join(os.WriteFile(cgroup.Root+limit, []byte("1"), 0), s.Signal(s.Ctx, h, "SIGTERM")); err != nil {
		t.Fatal(err)
	}
	if x := s.AwaitExit(h); x.Code != 7 {
		t.Errorf("exit = %+v, want code 7", x)
	}
}

//go:build integration

package supervised

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/cgroup"
	"cube/client/driver/drivertest"
)

func TestUser(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	c := s.Command("sh", "-c", `echo $(id -u) $(id -g) $HOME $(pwd)`)
	c.User = "65533:65532"
	if got := s.Complete(c); got != "65533 65532 / /\n" {
		t.Errorf("as 65533:65532 the program is %q", got)
	}
	for _, u := range []string{"nobody", "daemon"} {
		have, err := user.Lookup(u)
		if err != nil {
			continue
		}
		home := have.HomeDir
		if _, err := os.Stat(home); err != nil {
			home = "/" // the user "nobody" has no home directory
		}
		c = s.Command("sh", "-c", `echo $HOME $(pwd)`)
		c.User = u
		if got, want := s.Complete(c), home+" "+home+"\n"; got != want {
			t.Errorf("as %s the program runs in %q, want %q", u, got, want)
		}
	}
	c = s.Command("true")
	c.User = "no-such-user"
	_, _, err := s.Start(s.Ctx, c, func(string) {})
	var failed *driver.StartError
	if !errors.As(err, &failed) || !failed.Permanent || !strings.Contains(err.Error(),
		"user no-such-user does not exist") {
		t.Errorf("with an unknown user the start returns %v", err)
	}
}

func TestSwapLimit(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	for _, mib := range []int64{0, 32} {
		c := s.Command("sleep", "1000")
		c.Resources.Swap = mib
		run, err := parseData(s.Launch(c).Data)
		if err != nil {
			t.Fatal(err)
		}
		if got := drivertest.SwapLimit(t, run.Program.PID); got != mib<<20 {
			t.Errorf("with swap = %d MiB the limit is %d bytes", mib, got)
		}
	}
}

func TestLimits(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	c := s.Command("sh", "-c", "cat /proc/self/cgroup")
	name := fmt.Sprintf("/cube/%s-0\n", s.text.Format(c.Key.Allocation))
	got := s.Complete(c)
	hierarchies, memory, limitFile := controllers[:], "memory", "memory.limit_in_bytes"
	if CgroupVersion(cgroup.Root) == "v2" {
		hierarchies, memory, limitFile = []string{""}, "", "memory.max"
	}
	for _, controller := range hierarchies {
		if !regexp.MustCompile(`[:,]` + controller + `(,\w+)*:` + name).MatchString(got) {
			t.Errorf("the program is not in its own control group for %q: %s", controller, got)
		}
	}
	h := s.Launch(s.Command("sleep", "1000"))
	dir := filepath.Join(cgroup.Root, memory, "cube", fmt.Sprintf("%s-0", s.text.Format(h.Key.Allocation)))
	limit, err := os.ReadFile(filepath.Join(dir, limitFile))
	if err != nil || strings.TrimSpace(string(limit)) != strconv.Itoa(64<<20) {
		t.Errorf("the memory limit is %s, %v; want 64 MiB", limit, err)
	}
	if _, err := s.Stop(s.Ctx, h, "SIGTERM", time.Minute); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("the control group still exists: %v", err)
	}
}

// TestUnifiedGroup checks that on cgroup v2, a program starts in its group and is killed along with the group. The test
// also works on hybrid hosts, where the v2 hierarchy has no controllers.
func TestUnifiedGroup(t *testing.T) {
	t.Parallel()
	root := cgroup.Root
	if CgroupVersion(root) != "v2" {
		root = filepath.Join(root, "unified")
	}
	if CgroupVersion(root) != "v2" {
		t.Fatal("this machine has no writable control groups of version 2")
	}
	g, err := newGroup(root, "test-"+rand.Text(), api.Resources{CPU: 100, Memory: 64})
	if err != nil {
		t.Logf("no limits, because this machine has no v2 controllers: %v", err)
	}
	defer g.remove()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	command := exec.Command("sleep", "1000")
	command.SysProcAttr = &syscall.SysProcAttr{}
	done, err := g.attributes(command.SysProcAttr)
	if err != nil {
		t.Fatal(err)
	}
	err = command.Start()
	done()
	if err != nil {
		t.Fatal(err)
	}
	members, err := os.ReadFile(filepath.Join(g.dirs[0], "cgroup.procs"))
	if err != nil || strings.TrimSpace(string(members)) != strconv.Itoa(command.Process.Pid) {
		t.Errorf("the group has %s, %v; want %d", members, err, command.Process.Pid)
	}
	g.kill()
	if err := command.Wait(); err == nil {
		t.Error("the program was not killed with its group")
	}
	g.remove()
	if _, err := os.Stat(g.dirs[0]); !os.IsNotExist(err) {
		t.Errorf("the group still exists: %v", err)
	}
}

func TestCommandIsInTheInstancesGroup(t *testing.T) {
	s := newHarness(t)
	h := s.sleeper()
	run, program, err := s.running(h)
	if err != nil {
		t.Fatal(err)
	}
	program.close()
	of, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", run.Program.PID))
	if err != nil {
		t.Fatal(err)
	}
	_, out := s.exec(h, "cat /proc/self/cgroup")
	if out != string(of) {
		t.Errorf("the command is in the control groups\n%sbut its instance is in\n%s", out, of)
	}
}

func TestCommandRunsAsTheInstancesUser(t *testing.T) {
	s := newHarness(t)
	c := s.Command("/bin/sleep", "1000")
	c.User = "nobody"
	h := s.Launch(c)
	var b bytes.Buffer
	r := &driver.ExecRequest{Command: []string{"/bin/sh", "-c", "id -un; echo x > /dev/tty && tty"}, TTY: true,
		Stdout: &b}
	if code, err := s.Exec(s.Ctx, h, r); code != 0 || err != nil {
		t.Errorf("Exec = %d, %v", code, err)
	}
	if out := b.String(); !strings.HasPrefix(out, "nobody\r\nx\r\n/dev/pts/") {
		t.Errorf("it writes %q", out)
	}
}

// The shell survives the kill of its child. Its own kill later on has nothing to do with memory.
func TestSurvivedOOM(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	h := s.Launch(s.Command("sh", "-c", "dd if=/dev/zero of=/dev/null bs=200M count=1; exec sleep 1000"))
	ctx, cancel := context.WithCancel(s.Ctx)
	defer cancel()
	var got driver.Handle
	err := s.WatchOOM(ctx, func(h driver.Handle, _ bool) {
		got = h
		cancel()
	})
	if got != h {
		t.Fatalf("WatchOOM reported %+v and returned %v, want %+v", got, err, h)
	}
	if _, err := s.Stop(s.Ctx, h, "SIGKILL", time.Minute); err != nil {
		t.Fatal(err)
	}
	if list, err := s.List(s.Ctx); err != nil || len(list) != 1 || list[0].Exit == nil || list[0].Exit.OOM {
		t.Errorf("List = %+v, %v; want an exit that is not blamed on memory", list, err)
	}
}

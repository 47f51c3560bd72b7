//go:build integration

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

// on returns a constraint that pins a task to the given node.
func on(node string) string {
	return fmt.Sprintf("constraint {\n    attribute = \"node.name\"\n    value     = %q\n  }\n", node)
}

// tasks submits tasks that are valid but cannot be started. Both task run and task status must say why.
func (v *victim) tasks(t *testing.T) {
	at := []string{"CUBE_ADDR=" + v.client.bind}
	t.Run("in parallel", func(t *testing.T) {
		for _, c := range []struct{ name, text, want string }{
			{"no-image", "image = \"cube/does-not-exist:7\"", "image cube/does-not-exist:7 cannot be pulled"},
			{"no-command", "driver  = \"raw_exec\"\n  command = \"/no/such/command\"",
				"/no/such/command: no such file or directory"},
			{"no-user", fmt.Sprintf("image = %q\n  user  = \"nobody-here\"", helloimage.Tag),
				"unable to find user nobody-here"},
			{"no-node", fmt.Sprintf("image = %q\n  %s", helloimage.Tag, on("nowhere")),
				"both nodes do not meet constraint node.name = nowhere (found: beside, victim)"},
			{"no-room", fmt.Sprintf("image = %q\n  resources {\n    memory = 9999999\n  }", helloimage.Tag),
				"not enough memory on both nodes"},
		} {
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				file := write(t, "bad.hcl", fmt.Sprintf("task %q {\n  %s\n}\n", c.name, c.text))
				run := cli(t, nil, at, "task", "run", file)
				if run.code != 2 || !strings.Contains(run.out+run.err, c.want) {
					t.Errorf("task run exited with %d or did not print %q:\n%s%s", run.code, c.want, run.out, run.err)
				}
				// The status doesn't show the error while another attempt is under way.
				f := &fleet{t: t, servers: []*process{v.client}}
				f.comesToSay(generous, c.want, "task", "status", c.name)
				if s := cli(t, nil, at, "task", "stop", c.name); s.code != 0 {
					t.Errorf("task stop exited with %d:\n%s%s", s.code, s.out, s.err)
				}
			})
		}
	})
	v.jobs = v.registered(t) // the jobs above are expected
	v.unharmed(t, "tasks that cannot be started")
	if left := v.containers(); len(left) > 0 {
		t.Errorf("leftover containers: %v", left)
	}
}

// TestFullDisk fills the disk of a client. Tasks that need no disk space must still start, and the others must say why
// they cannot. The client must survive kill -9, and continue once space is freed.
func TestFullDisk(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	v := newVictim(t)
	disk := smallDisk(t, 1) // create it first, so that it is unmounted after the agent stops
	full := &process{name: "full", bind: "127.0.9.3", dir: filepath.Join(disk, "data"), log: &lockedBuffer{},
		args: append([]string{"-client", "-join", v.server.bind}, v.server.args[2:]...)}
	full.start(t)
	t.Cleanup(func() {
		full.cmd.Process.Kill()
		<-full.done
		if t.Failed() {
			t.Logf("end of its log:\n%s", tail(full.log.String(), 40))
		}
	})
	waittest.Eventually(v.t, "three nodes are ready", generous, func() error { return v.nodesReady(3) })
	file := write(t, "web.hcl",
		fmt.Sprintf("task \"web\" {\n  image = %q\n  resources {\n    memory = 16\n  }\n  %s}\n",
			helloimage.Tag, on("full")))
	v.does("task", "run", file)
	before := v.agree("web", 1, 100*time.Second)
	fill := filepath.Join(disk, "fill")
	exhaust(t, fill)
	v.comesToSay(generous, disk+" is full", "node", "status", "full")
	raw := func(name string) string {
		return write(t, name+".hcl",
			fmt.Sprintf("task %q {\n  driver  = \"raw_exec\"\n  command = \"/bin/sleep\"\n  args    = [\"1000\"]\n  "+
				"%s}\n", name, on("full")))
	}
	v.says(2, "is full", "task", "run", raw("sleep"))
	v.comesToSay(generous, "is full", "task", "status", "sleep")

	full.end(t, syscall.SIGKILL)
	full.restart(t, v.fleet, 3)
	v.agree("web", 1, 100*time.Second)
	v.unchanged("after the agent was killed on a full disk", before)

	if err := os.Remove(fill); err != nil {
		t.Fatal(err)
	}
	v.comesToSay(generous, "1/1", "task", "status", "sleep")
	v.says(0, "", "task", "run", raw("later"))
	for _, job := range []string{"web", "sleep", "later"} {
		v.says(0, "", "task", "stop", job)
	}
	full.end(t, syscall.SIGTERM)

	exhaust(t, fill)
	fresh := filepath.Join(disk, "fresh")
	for _, role := range []string{"-server", "-client"} {
		cli(t, nil, nil, "agent", role, "-bind", full.bind, "-data-dir", fresh).complains(t, fresh,
			"no space left on device")
	}
}

// exhaust creates a file that fills its disk.
func exhaust(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for page := make([]byte, 4096); err == nil; {
		_, err = f.Write(page)
	}
	if !strings.Contains(err.Error(), syscall.ENOSPC.Error()) {
		t.Fatal(err)
	}
}

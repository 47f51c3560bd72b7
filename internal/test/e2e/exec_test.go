//go:build integration

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	"cube/internal/test/waittest"
)

// TestExec runs commands in instances of both drivers, with and without a terminal, and through different agents.
func TestExec(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	config := write(t, "agent.hcl", "client {\n  raw_exec = true\n}\n")
	f := &fleet{t: t,
		servers: []*process{{name: "s1", bind: "127.0.9.5", dir: t.TempDir(), log: &lockedBuffer{},
			args: []string{"-server"}}}}
	f.servers[0].start(t)
	t.Cleanup(f.close)
	f.join("n1", "127.0.9.6", "-config", config)
	f.learnID()
	file := write(t, "web.hcl", "task \"web\" {\n  image = \"cube/hello:1\"\n  args  = [\"-listen\", \"none\"]\n}\n")
	raw := write(t, "raw.hcl",
		"task \"raw\" {\n  driver  = \"raw_exec\"\n  command = \"/bin/sleep\"\n  args    = [\"1000\"]\n}\n")
	for _, file := range []string{file, raw} {
		f.does("task", "run", file)
	}
	defer f.cube("task", "stop", "raw") // the process outlives the agent
	for _, address := range []string{"http://127.0.9.5:5555", "http://127.0.9.6:5555"} {
		for _, c := range []struct {
			stdin, command, stdout, stderr string
			code                           int
		}{
			{"", "web -- /hello -listen none -lines 2 -exit-after 0s -exit-code 3",
				"out 1\nout 2\n", "err 1\nerr 2\n", 3},
			{"typed\n", "-i web -- /hello -echo", "typed\n", "", 0},
			{"", "web -- sh", "", "Error running sh in web[0]: failed to run sh: ", 127},
			{"typed\n", "-i -env A=b raw -- sh -c cat;echo$A;exit5", "typed\n",
				"sh: 1: echob: not found\nsh: 1: exit5: not found\n", 127},
			{"", "raw -instance 1 -- true", "",
				"Error: instance 1 not found. Running instances: 0\n", 125},
		} {
			cmd := exec.Command(binary,
				append([]string{"task", "exec", "-address", address}, strings.Fields(c.command)...)...)
			var out, errs bytes.Buffer
			cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(c.stdin), &out, &errs
			if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
				t.Fatal(err)
			}
			if cmd.ProcessState.ExitCode() != c.code || out.String() != c.stdout ||
				!strings.HasPrefix(errs.String(), c.stderr) {
				t.Errorf("cube task exec %s at %s: exit code %d, output %q and %q; want %d, %q and %q", c.command,
					address, cmd.ProcessState.ExitCode(), &out, &errs, c.code, c.stdout, c.stderr)
			}
		}
		onATerminal(t, address)
	}
}

// onATerminal uses an interactive shell: it resizes the window, interrupts a command and exits with a code.
func onATerminal(t *testing.T, address string) {
	cmd := exec.Command(binary, "task", "exec", "-address", address, "-it", "raw", "--", "sh")
	screen, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 30, Cols: 97})
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()
	watchdog := time.AfterFunc(30*time.Second, func() { cmd.Process.Kill() })
	defer watchdog.Stop()
	seen := ""
	sees := func(want string) {
		t.Helper()
		for b := make([]byte, 1024); !strings.Contains(seen, want); {
			n, err := screen.Read(b)
			seen += string(b[:n])
			if err != nil {
				t.Fatalf("no %q on the screen (%v): %q", want, err, seen)
			}
		}
		_, seen, _ = strings.Cut(seen, want)
	}
	types := func(keys string) {
		t.Helper()
		if _, err := screen.WriteString(keys); err != nil {
			t.Fatal(err)
		}
	}
	types("stty size\r")
	sees("30 97\r\n")
	if err := pty.Setsize(screen, &pty.Winsize{Rows: 50, Cols: 120}); err != nil {
		t.Fatal(err)
	}
	// The shell learns about the new size a little later.
	types("until stty size | grep '^50 120'; do sleep 0.05; done\r")
	sees("50 120\r\n")
	// The command itself prints the word, so that it is in the foreground when Ctrl-C arrives.
	types("sh -c 'echo re''ady; exec sleep 1000'\r")
	sees("ready\r\n")
	types("\x03")
	types("echo $? on $CUBE_TASK_NAME; exit 7\r")
	sees("130 on raw\r\n")
	err = cmd.Wait()
	if code := cmd.ProcessState.ExitCode(); code != 7 {
		t.Errorf("exit code %d (%v), want 7. Screen: %q", code, err, seen)
	}
}

// TestExecClientKilled kills `cube task exec` with -9. The command must end, but the instance must keep running.
func TestExecClientKilled(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.7")
	file := write(t, "web.hcl", "task \"web\" {\n  image = \"cube/hello:1\"\n  args  = [\"-listen\", \"none\"]\n}\n")
	f.does("task", "run", file)
	mark := fmt.Sprintf("mark-%d", os.Getpid())
	cmd := exec.Command(binary, "task", "exec", "-address", "http://127.0.9.7:5555", "web", "--", "/hello", "-listen",
		"none", "-lines", "1", mark)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := out.Read(make([]byte, 16)); err != nil {
		t.Fatal(err)
	}
	if inside(mark) != 1 {
		t.Errorf("%d processes are running the command, want 1", inside(mark))
	}
	if err := cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	cmd.Wait() // it was killed
	waittest.Eventually(f.t, "the command has ended", 100*time.Second, func() error {
		if n := inside(mark); n != 0 {
			return fmt.Errorf("%d processes are still running it", n)
		}
		return nil
	})
	if n := len(f.running()); n != 1 {
		t.Errorf("%d containers are running, want 1", n)
	}
}

// inside returns the number of hello processes with the given mark in their arguments.
func inside(mark string) (n int) {
	found, _ := filepath.Glob("/proc/[0-9]*/cmdline") // the pattern is valid
	for _, path := range found {
		if text, err := os.ReadFile(path); err == nil && bytes.HasPrefix(text, []byte("/hello\x00")) &&
			bytes.Contains(text, []byte(mark)) {
			n++
		}
	}
	return n
}

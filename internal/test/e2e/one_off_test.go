//go:build integration

package e2e

import (
	"bufio"
	"bytes"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"

	"cube/internal/test/waittest"
)

// TestReleaseAndFreshContainer runs a release step and 'cube task exec -fresh' in real containers.
func TestReleaseAndFreshContainer(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.8")
	web := func(code int) string {
		return write(t, "web.hcl", fmt.Sprintf(`task "web" {
  image = "cube/hello:1"
  count = 0
  release {
    args = ["-listen", "none", "-lines", "1", "-exit-after", "0s", "-exit-code", "%d"]
  }
}`, code))
	}
	f.says(1, "The release step runs first", "task", "plan", web(3))
	if code, out := f.cube("task", "run", web(3)); code == 0 || !strings.Contains(out, "exit code 3") ||
		!strings.Contains(out, "Last output from the release step of web") || !strings.Contains(out, "err 1") {
		t.Errorf("a failing release step: exit code %d, output:\n%s", code, out)
	}
	f.says(0, "The release step of web succeeded", "task", "run", web(0))
	f.says(0, "out 1", "task", "logs", "-release", "web")
	f.says(0, "release step of web succeeded", "task", "timeline", "web")
	f.says(125, "add -fresh", "task", "exec", "web", "--", "/hello")

	fresh := func(args string) *exec.Cmd {
		return exec.CommandContext(t.Context(), binary, strings.Fields(
			"task exec -address http://127.0.9.8:5555 -fresh web -- /hello "+args)...)
	}
	for _, c := range []struct {
		stdin, args, stdout, stderr string
		code                        int
	}{
		{"", "-listen none -lines 2 -exit-after 0s -exit-code 3", "out 1\nout 2\n", "err 1\nerr 2\n", 3},
		{"typed\n", "-echo", "typed\n", "", 0},
	} {
		cmd := fresh(c.args)
		var out, errs bytes.Buffer
		cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(c.stdin), &out, &errs
		err := cmd.Run()
		if cmd.ProcessState.ExitCode() != c.code || out.String() != c.stdout || errs.String() != c.stderr {
			t.Errorf("%s: %v, output %q and %q; want %+v", c.args, err, &out, &errs, c)
		}
	}

	// On a terminal, the program gets one too. Killing the CLI must remove the container.
	cmd := fresh("-size")
	screen, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 30, Cols: 97})
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()
	watchdog := time.AfterFunc(time.Minute, func() { cmd.Process.Kill() })
	defer watchdog.Stop()
	seen := "0x0" // Older engines only set the size once the program has started.
	for lines := bufio.NewScanner(screen); seen == "0x0" && lines.Scan(); {
		seen = lines.Text()
	}
	if seen != "30x97" {
		t.Errorf("the terminal shows %q, want its size", seen)
	}
	cmd.Process.Kill()
	cmd.Wait()
	waittest.Eventually(f.t, "nothing is left", generous, func() error {
		if _, jobs := f.cube("task", "status", "-all"); len(f.containers()) > 0 || strings.Contains(jobs, "-exec-") {
			return fmt.Errorf("%d containers, jobs:\n%s", len(f.containers()), jobs)
		}
		return nil
	})
}

//go:build integration

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestLogLimits checks with both drivers that long lines stay whole, and that a follower gets either every line or a
// warning.
func TestLogLimits(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	dir := t.TempDir()
	f := newAlone(t, "127.0.121.1", "-config", write(t, "agent.hcl",
		fmt.Sprintf("client {\nraw_exec = true\nvolume \"input\" { path = %q }\n}", dir)))
	hello := copyHello(t, dir)
	for driver, program := range map[string]string{
		"docker": `image = "cube/hello:1"` + "\n" +
			fmt.Sprintf("volume \"input\" {\ndestination = %q\nread_only = true\n}", dir),
		"raw-exec": `driver = "raw_exec"` + "\n" + fmt.Sprintf("command = %q", hello),
	} {
		// follow starts a job and its follower. While the follower is stalled, the job prints text and exits.
		follow := func(job, text string) (stdout, stderr string) {
			pipe := filepath.Join(dir, job)
			if err := syscall.Mkfifo(pipe, 0o644); err != nil {
				t.Fatal(err)
			}
			f.does("task", "run", "-detach", write(t, "job.hcl", fmt.Sprintf(`task %q {
				%s
				type = "batch"
				args = ["-listen", "none", "-lines", "1", "-print", %q, "-exit-after", "0s"]
				resources { memory = "512MiB" }
			}`, job, program, pipe)))
			return f.followStalled(job, func() {
				if err := os.WriteFile(pipe, []byte(text), 0); err != nil {
					t.Fatal(err)
				}
				f.comesToSay(generous, "complete", "task", "status", "-t", "{{.Summary.Status}}", job)
			})
		}

		job := driver + "-long"
		long := strings.Repeat("x", 1<<20) + "\n"
		want := job + "[0] | " + long
		if stdout, stderr := follow(job, long); stdout != want || strings.Contains(stderr, "missing") {
			t.Errorf("%s: followed %d bytes, want %d; stderr: %s", job, len(stdout), len(want), stderr)
		}
		if got := f.does("task", "logs", "-stdout", "-tail", "1", job); got != want {
			t.Errorf("%s: the last line has %d bytes, want %d", job, len(got), len(want))
		}

		job = driver + "-flood"
		stdout, stderr := follow(job, strings.Repeat(long[len(long)-8192:], 10000)+"the end\n")
		if !strings.Contains(stderr, job+"[0]: some lines are missing") || !strings.HasSuffix(stdout, "the end\n") {
			t.Errorf("%s: followed %d bytes, want a warning and the last line; stderr: %s", job, len(stdout), stderr)
		}
	}
}

// followStalled follows a job's stdout, but stops reading after the first line until meanwhile has returned. It returns
// the rest of the command's output.
func (f *fleet) followStalled(job string, meanwhile func()) (stdout, stderr string) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 3*time.Minute)
	defer cancel()
	var warnings lockedBuffer
	cmd := exec.CommandContext(ctx, binary, "task", "logs", "-address", f.up().Address(), "-f", "-stdout", job)
	cmd.Stderr = &warnings
	pipe, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		f.t.Fatal(err)
	}
	out := bufio.NewReader(pipe)
	if _, err := out.ReadString('\n'); err != nil {
		f.t.Fatalf("no output from %s: %v: %s", job, err, &warnings)
	}
	meanwhile()
	rest, err := io.ReadAll(out)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		f.t.Fatalf("follow %s: %v: %s", job, err, &warnings)
	}
	return string(rest), warnings.String()
}

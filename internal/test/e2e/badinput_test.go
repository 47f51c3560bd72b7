//go:build integration

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/test/waittest"
)

// patience is how long a command or request may take before it is considered hung. Even on a busy machine, they
// normally take much less.
const patience = time.Minute

// TestBadInput sends all kinds of invalid input to a cluster. After each one, the agents must still be running, there
// must be a leader, and no job may have changed.
func TestBadInput(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	v := newVictim(t)
	t.Run("packets", v.packets) // run first: this test and the next measure memory and need a small heap
	t.Run("bodies", v.bodies)
	t.Run("files", v.files)
	t.Run("commands", v.commands)
	t.Run("requests", v.requests)
	t.Run("snapshots", v.snapshots)
	t.Run("silence", v.silence)
	t.Run("tasks", v.tasks)
}

// victim is a cluster of two agents. One is both server and client. The other is a client that can only reach the
// server through its session.
type victim struct {
	*fleet
	server, client *process
	jobs           string // expected result of registered
}

func newVictim(t *testing.T) *victim {
	t.Helper()
	base := t.TempDir()
	raw := write(t, "agent.hcl", "client {\n  raw_exec = true\n}\n")
	v := &victim{
		server: &process{name: "victim", bind: "127.0.9.1", dir: filepath.Join(base, "server"), log: &lockedBuffer{},
			args: []string{"-server", "-client", "-config", raw}},
		client: &process{name: "beside", bind: "127.0.9.2", dir: filepath.Join(base, "client"), log: &lockedBuffer{},
			args: []string{"-client", "-join", "127.0.9.1"}},
	}
	v.fleet = &fleet{t: t, servers: []*process{v.server}, clients: []*process{v.client}}
	v.server.start(t)
	v.client.start(t)
	t.Cleanup(v.close)
	waittest.Eventually(v.t, "two nodes are ready", generous, func() error { return v.nodesReady(2) })
	v.learnID()
	v.jobs = v.registered(t)
	return v
}

// addresses returns the addresses of the server's two sockets.
func (v *victim) addresses() []string {
	return []string{v.server.bind + ":5555", v.server.bind + ":5556"}
}

// registered returns the names of all jobs and the index of their latest change.
func (v *victim) registered(t *testing.T) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	jobs, meta, err := v.api(0).ListJobs(ctx, api.Query{})
	if err != nil {
		t.Fatalf("list the jobs: %v. Log tail:\n%s", err, tail(v.server.log.String(), 30))
	}
	s := fmt.Sprint("index ", meta.Index)
	for _, j := range jobs {
		s += " " + j.Name
	}
	return s
}

// unharmed fails unless both agents are running and healthy, and no job has changed.
func (v *victim) unharmed(t *testing.T, after string) {
	t.Helper()
	for _, p := range []*process{v.server, v.client} {
		select {
		case <-p.done:
			t.Fatalf("%s: %s exited: %v. Log tail:\n%s", after, p.name, p.err,
				tail(p.log.String(), 40))
		default:
		}
		c, err := rest.NewClient(p.bind)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		h, err := c.Health(ctx)
		cancel()
		if err != nil || h.Leader != v.server.name {
			t.Fatalf("%s: health of %s: %+v, %v", after, p.name, h, err)
		}
		if log := p.log.String(); strings.Contains(log, "panic") || strings.Contains(log, "goroutine ") {
			t.Fatalf("%s: the log of %s contains:\n%s", after, p.name, tail(log, 40))
		}
	}
	if now := v.registered(t); now != v.jobs {
		t.Errorf("%s: the jobs are %q, want %q", after, now, v.jobs)
		v.jobs = now // report it only once
	}
}

// said is the result of a command.
type said struct {
	code     int
	out, err string
}

// cli runs a command with a timeout.
func cli(t *testing.T, stdin io.Reader, env []string, args ...string) said {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, args...)
	var out, problem bytes.Buffer
	cmd.Stdin = stdin
	cmd.Stdout = &out
	cmd.Stderr = &problem
	cmd.Env = append(os.Environ(), env...)
	err := cmd.Run()
	var exit *exec.ExitError
	if ctx.Err() != nil {
		t.Fatalf("cube %.200q timed out. Its output so far:\n%s%s", args, out.String(), problem.String())
	}
	if err != nil && !errors.As(err, &exit) {
		t.Fatalf("cube %.200q: %v", args, err)
	}
	return said{cmd.ProcessState.ExitCode(), out.String(), problem.String()}
}

// complains fails unless the command failed with a single clear line that contains every string in wants. Two more
// lines may show the position in a file, or where to find help.
func (s said) complains(t *testing.T, wants ...string) {
	t.Helper()
	lines := strings.Split(strings.TrimRight(s.err, "\n"), "\n")
	switch {
	case s.code != 1:
		t.Errorf("exit code %d, want 1. Output:\n%.2000s%.2000s", s.code, s.out, s.err)
	case s.out != "":
		t.Errorf("the error is on standard output:\n%.2000s", s.out)
	case !strings.HasPrefix(lines[0], "Error"), len(lines) > 3, len(s.err) > 1000:
		t.Errorf("want a one-line error, got:\n%.2000s", s.err)
	case strings.ContainsFunc(s.err, func(r rune) bool { return (r < ' ' && r != '\n') || r == 0x7f }):
		t.Errorf("control characters in the output: %q", s.err)
	}
	for _, line := range lines[min(1, len(lines)):] {
		if !strings.HasPrefix(line, "    ") && !strings.HasPrefix(line, "For help, run 'cube ") {
			t.Errorf("want a one-line error, got:\n%.2000s", s.err)
		}
	}
	for _, want := range wants {
		if !strings.Contains(lines[0], want) {
			t.Errorf("no %q in:\n%.1000s", want, s.err)
		}
	}
}

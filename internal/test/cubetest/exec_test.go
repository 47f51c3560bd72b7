package cubetest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/api/attach"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

const two = `
task "web" {
  driver = "fake"
  count  = 2
  spread {
    attribute = "node.name"
    weight    = 100
  }
}
`

// TestExecFromAnyAgent runs a command in every instance through every agent. Some requests are forwarded by a client,
// some by a follower, and some by the leader to the server with the node's session.
func TestExecFromAnyAgent(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, 30*time.Second)
		c.Submit(two)
		allocs := c.Runs("web", 2, 10*time.Second)
		sent := strings.Repeat("how are you? ", 20_000)
		for _, a := range allocs {
			for _, agent := range append(append([]*Agent{}, c.Servers...), c.Clients...) {
				conn, err := agent.API().Exec(t.Context(), a.ID,
					api.ExecRequest{Command: strings.Fields("warn begun ; cat ; exit 3"), Stdin: true})
				if err != nil {
					t.Fatalf("exec in %s through %s: %v", a.Name, agent.Name, err)
				}
				var out, errs bytes.Buffer
				code, err := (&attach.Client{Stdin: strings.NewReader(sent), Stdout: &out,
					Stderr: &errs}).Run(t.Context(), conn)
				if code != 3 || err != nil || out.String() != sent || errs.String() != "begun\n" {
					t.Errorf("exec in %s through %s: exit code %d, %v, %d of %d bytes, stderr %q", a.Name, agent.Name,
						code, err, out.Len(), len(sent), &errs)
				}
			}
		}
		c.same("after the commands", allocs)
	})
}

// TestExecFailures checks what happens to a command if its instance, node or user disappears, and if it cannot be
// started.
func TestExecFailures(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, 30*time.Second)
		c.Submit(two)
		allocs := c.Runs("web", 2, 10*time.Second)
		on := func(a *api.Allocation) *Agent {
			for _, n := range c.Clients {
				if n.Name == a.NodeName {
					return n
				}
			}
			t.Fatalf("unknown agent %s", a.NodeName)
			return nil
		}
		type result struct {
			code int
			err  error
		}
		begin := func(ctx context.Context, a *api.Allocation, signals <-chan syscall.Signal,
			command string) chan result {
			conn, err := c.Up().Exec(ctx, a.ID, api.ExecRequest{Command: strings.Fields(command)})
			if err != nil {
				t.Fatal(err)
			}
			done := make(chan result, 1)
			begun, told := io.Pipe()
			go func() {
				code, err := (&attach.Client{Stdout: told, Stderr: io.Discard, Signals: signals}).Run(ctx, conn)
				done <- result{code, err}
			}()
			if _, err := begun.Read(make([]byte, 16)); err != nil {
				t.Fatal(err)
			}
			return done
		}
		ctx, cancel := context.WithCancel(t.Context())
		left := begin(ctx, allocs[0], nil, "echo begun ; sleep 1000h")
		cancel()
		if r := <-left; !errors.Is(r.err, context.Canceled) {
			t.Errorf("cancelled by the user: %d, %v", r.code, r.err)
		}
		signals := make(chan syscall.Signal, 1)
		told := begin(t.Context(), allocs[0], signals, "echo begun ; sleep 1000h")
		signals <- syscall.SIGINT
		if r := <-told; r.code != 130 || r.err != nil {
			t.Errorf("after SIGINT: %d, %v", r.code, r.err)
		}
		quiet := begin(t.Context(), allocs[0], nil, "echo begun ; sleep 40m") // longer than any idle limit
		if r := <-quiet; r.code != 0 || r.err != nil {
			t.Errorf("after 40 minutes without output: %d, %v", r.code, r.err)
		}

		c.refused(allocs[0].ID, "no-such-command")
		_, err := c.Up().Exec(t.Context(), "ffffffff", api.ExecRequest{Command: []string{"sh"}})
		if api.CodeOf(err) != api.CodeNotFound {
			t.Errorf("unknown allocation: %v (%s)", err, api.CodeOf(err))
		}
		lost := begin(t.Context(), allocs[0], nil, "echo begun ; sleep 1000h")
		on(allocs[0]).Crash()
		if r := <-lost; r.err == nil {
			t.Errorf("lost node: exit code %d and no error", r.code)
		}
		_, err = c.Up().Exec(t.Context(), allocs[0].ID, api.ExecRequest{Command: []string{"cat"}})
		if api.CodeOf(err) != api.CodeUnavailable && api.CodeOf(err) != api.CodeConflict {
			t.Errorf("unreachable node: %v (%s)", err, api.CodeOf(err))
		}
	})
}

// refused checks the error for a command that does not exist.
func (c *Cluster) refused(id, command string) {
	conn, err := c.Up().Exec(c.t.Context(), id, api.ExecRequest{Command: []string{command}})
	if err != nil {
		c.t.Fatal(err)
	}
	code, err := (&attach.Client{Stdout: io.Discard, Stderr: io.Discard}).Run(c.t.Context(), conn)
	if code != 127 || api.CodeOf(err) != api.CodeInvalid {
		c.t.Errorf("%s: %d, %v", command, code, err)
	}
}

// endlessInput counts the bytes that are read from it. It only ends at endlessLimit, so that a failing test finishes.
type endlessInput struct{ read atomic.Int64 }

const endlessLimit = 64 << 20

func (e *endlessInput) Read(p []byte) (int, error) {
	if e.read.Add(int64(len(p))) > endlessLimit {
		return 0, io.EOF
	}
	return len(p), nil
}

// TestAttackEndlessExecOutput has a node send output that nobody reads. The servers must not buffer it, and other
// commands on the same session must keep working.
func TestAttackEndlessExecOutput(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 1)
		c.NodesReady(1, time.Minute)
		c.Submit(two)
		allocs := c.Runs("web", 2, time.Minute)
		run := func(ctx context.Context, s *Agent, in io.Reader, out io.Writer) error {
			conn, err := s.API().Exec(ctx, allocs[0].ID, api.ExecRequest{Command: []string{"cat"}, Stdin: true})
			if err == nil {
				_, err = (&attach.Client{Stdin: in, Stdout: out, Stderr: io.Discard}).Run(ctx, conn)
			}
			return err
		}
		for _, s := range c.Servers {
			var flood endlessInput
			unread, stalled := io.Pipe()
			done := make(chan error)
			go func() { done <- run(t.Context(), s, &flood, stalled) }()
			time.Sleep(10 * time.Second)
			if n := flood.read.Load(); n == 0 || n > endlessLimit/4 {
				t.Errorf("through %s: %d bytes are in flight", s.Name, n)
			}
			var out bytes.Buffer
			if err := run(t.Context(), s, strings.NewReader("hello"), &out); err != nil || out.String() != "hello" {
				t.Errorf("another command through %s: %q, %v", s.Name, &out, err)
			}
			unread.Close()
			<-done
		}
		c.same("after the flood", allocs)
	})
}

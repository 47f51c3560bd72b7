package smoke

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"cube/internal/test/hello/helloimage"
	"cube/internal/test/tier"
	"cube/internal/test/waittest"
)

const patience = 2 * time.Minute

// TestFourCommands uses a configuration file for each agent. It gives the agent an address and a directory of its own,
// because the developer may be running a cluster on this machine.
func TestFourCommands(t *testing.T) {
	tier.DependsOn(t, "cube", "cube/internal/test/hello")
	network := fmt.Sprintf("127.%d.%d.", 1+rand.N(254), rand.N(256))
	s := newShell(t, network+"1")
	hello, err := helloimage.Binary(t.Context(), s.dir)
	if err != nil {
		t.Fatal(err)
	}
	s.write("server.hcl", "bind = %q\ndata_dir = %q\n", network+"1", filepath.Join(s.dir, "server"))
	s.write("client.hcl", "bind = %q\ndata_dir = %q\nname = \"n1\"\n", network+"2", filepath.Join(s.dir, "client"))
	s.write("raw-exec.hcl", "client {\n  raw_exec = true\n}\n")
	s.write("web.hcl", `task "web" {
  driver  = "raw_exec"
  command = %q
  port "http" {}
}
`, hello)

	s.startAgent("-server", "-config", "server.hcl")
	stopClient := s.startAgent("-client", "-join", network+"1", "-config", "client.hcl")
	s.await(`n1 .* ready `, "node", "status")

	t.Log("raw_exec is off by default")
	if out, err := s.cube("task", "run", "web.hcl"); err == nil || !strings.Contains(out, "raw_exec") {
		t.Errorf("cube task run web.hcl: %v, want a refusal that names raw_exec:\n%s", err, out)
	}
	stopClient()

	s.startAgent("-client", "-join", network+"1", "-config", "client.hcl", "-config", "raw-exec.hcl")
	t.Cleanup(func() { // instances outlive their agent
		if out, err := s.cube("task", "stop", "web"); err != nil {
			t.Errorf("cube task stop web: %v:\n%s", err, out)
		}
	})
	s.await(`1 of 1 instances? running`, "task", "run", "web.hcl")
	address := s.await(regexp.QuoteMeta(network)+`2:\d+`, "task", "status", "web")
	waittest.Eventually(s.t, "the task answers", patience, func() error { return saysHello(address) })
	s.await(`n1 .* ready `, "node", "status")
}

func saysHello(address string) error {
	response, err := (&http.Client{Timeout: patience}).Get("http://" + address)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); !strings.HasPrefix(string(body), "hello from web") {
		return fmt.Errorf("%s answers %q", address, body)
	}
	return nil
}

// shell runs the binary in a directory of its own, without the developer's settings.
type shell struct {
	t           *testing.T
	dir, server string
}

func newShell(t *testing.T, server string) *shell {
	s := &shell{t: t, dir: t.TempDir(), server: server}
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", s.dir, "cube")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build cube: %v\n%s", err, out)
	}
	return s
}

func (s *shell) write(name, format string, args ...any) {
	if err := os.WriteFile(filepath.Join(s.dir, name), fmt.Appendf(nil, format, args...), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s *shell) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(s.dir, "cube"), args...)
	cmd.Dir = s.dir
	cmd.Env = []string{"HOME=" + s.dir, "CUBE_ADDR=" + s.server, "DOCKER_HOST=unix:///no/docker.sock"}
	cmd.WaitDelay = patience
	return cmd
}

// startAgent runs an agent until stop is called or the test ends.
func (s *shell) startAgent(args ...string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	cmd := s.command(ctx, append([]string{"agent"}, args...)...)
	cmd.Stdout, cmd.Stderr = s.t.Output(), s.t.Output()
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	stop = func() {
		if ctx.Err() != nil {
			return
		}
		cancel()
		cmd.Wait()
		if !cmd.ProcessState.Success() {
			s.t.Errorf("cube agent %s: %s", strings.Join(args, " "), cmd.ProcessState)
		}
	}
	s.t.Cleanup(stop)
	return stop
}

func (s *shell) cube(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	out, err := s.command(ctx, args...).CombinedOutput()
	return string(out), err
}

// await repeats a command until it succeeds and prints a match of the pattern, and returns the match.
func (s *shell) await(pattern string, args ...string) (match string) {
	s.t.Helper()
	waittest.Eventually(s.t, "the output matches", patience, func() error {
		out, err := s.cube(args...)
		match = regexp.MustCompile(pattern).FindString(out)
		if err != nil || match == "" {
			return fmt.Errorf("cube %s: %v, want %q in:\n%s", strings.Join(args, " "), err, pattern, out)
		}
		return nil
	})
	return match
}

package rest

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"cube/api"
)

const patience = 2 * time.Minute

var binaryDir string

// TestMain runs a development agent, and points the environment at it. The examples have no other way to get one.
func TestMain(m *testing.M) {
	binaryDir = must(os.MkdirTemp("", "cube-rest-"))
	defer os.RemoveAll(binaryDir)
	if out, err := goBuild(".", "-o", binaryDir, "cube"); err != nil {
		log.Panicf("build cube: %v\n%s", err, out)
	}
	address := newNetwork() + "1"
	config := filepath.Join(binaryDir, "agent.hcl")
	if err := os.WriteFile(config, []byte(`client { raw_exec = ["default", "shop"] }`), 0o600); err != nil {
		log.Panic(err)
	}
	agent := startAgent("-dev", "-config", config, "-bind", address)
	defer agent.Wait()
	defer agent.Process.Signal(os.Interrupt)
	os.Setenv("CUBE_ADDR", address)
	os.Setenv("CUBE_TOKEN", adminToken(address))
	os.Unsetenv("CUBE_TOKEN_FILE")
	os.Unsetenv("CUBE_NAMESPACE")
	eventually(func(ctx context.Context) (any, error) {
		status, _, err := must(FromEnvironment()).ClusterStatus(ctx, api.Query{})
		if err != nil || status.Nodes.Ready == 0 {
			return nil, cmp.Or(err, fmt.Errorf("the node at %s is not ready", address))
		}
		return nil, nil
	})
	m.Run()
}

func goBuild(dir string, args ...string) ([]byte, error) {
	build := exec.Command("go", append([]string{"build", "-ldflags=-s -w"}, args...)...)
	build.Dir = dir
	build.Env = append(build.Environ(), "CGO_ENABLED=0")
	return build.CombinedOutput()
}

// newNetwork returns the start of a loopback address, because the developer may be running a cluster on this machine.
func newNetwork() string { return fmt.Sprintf("127.%d.%d.", 1+rand.N(254), rand.N(256)) }

func startAgent(args ...string) *exec.Cmd {
	agent := exec.Command(filepath.Join(binaryDir, "cube"), append([]string{"agent"}, args...)...)
	agent.Env = append(os.Environ(), "DOCKER_HOST=unix:///no/docker.sock")
	agent.Stderr = os.Stderr
	agent.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGINT} // in case a test panics
	return must(agent, agent.Start())
}

func adminToken(address string) string {
	return eventually(func(ctx context.Context) (*api.IssuedToken, error) {
		return must(NewClient(address)).CreateToken(ctx, api.TokenRequest{Name: "test", Role: "admin"},
			api.WriteMeta{RequestID: "token"})
	}).Secret
}

func eventually[T any](f func(context.Context) (T, error)) T {
	ctx := context.Background()
	always := RetryPolicy{Timeout: patience, Retryable: func(error, int) bool { return true }}
	return must(Retry(ctx, always, func() (T, error) { return f(ctx) }))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// script returns a job that runs a shell script.
func script(name, text string) *api.Job {
	return &api.Job{Name: name, Tasks: []*api.Task{{Name: name, Driver: "raw_exec", Command: "/bin/sh",
		Args: []string{"-c", text}, Update: api.Update{MinHealthyTime: time.Millisecond}}}}
}

func submit(t *testing.T, c *Client, job *api.Job) api.RegisteredJob {
	t.Helper()
	registered, err := c.RegisterJobs(t.Context(), api.Submission{Job: job}, api.WriteMeta{})
	if err != nil {
		t.Fatal(err)
	}
	return registered.Jobs[0]
}

func status(t *testing.T, c *Client, name string) *api.JobStatus {
	t.Helper()
	s, _, err := c.Job(t.Context(), name, api.Query{})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

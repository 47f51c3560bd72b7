package command

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/client"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// user runs commands against a whole cluster on virtual time, and follows the advice that they print.
type user struct {
	*terminal
	c *cubetest.Cluster
}

func withCluster(t *testing.T, clients int, f func(u user)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.New(t, 1, clients)
		c.Leader()
		c.NodesReady(clients, time.Minute)
		f(user{newTerminal(t, c.Up()), c})
	})
}

// idles lets virtual time pass.
func (user) idles(d time.Duration) { time.Sleep(d) }

// types runs a command on a fresh screen.
func (u user) types(wantCode int, args ...string) {
	u.t.Helper()
	u.fresh()
	u.cube(wantCode, args...)
}

// runs submits a task file.
func (u user) runs(wantCode int, source string, flags ...string) {
	u.t.Helper()
	path := filepath.Join(u.t.TempDir(), "job.hcl")
	if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
		u.t.Fatal(err)
	}
	u.types(wantCode, append(append([]string{"run"}, flags...), path)...)
}

// follows runs the command that the screen suggests after the given words. It must succeed.
func (u user) follows(words string) {
	u.t.Helper()
	screen := u.stdout.String() + u.stderr.String()
	found := regexp.MustCompile(regexp.QuoteMeta(words) + ` '?cube ([^'\n]+)`).FindStringSubmatch(screen)
	if found == nil {
		u.t.Fatalf("no command after %q:\n%s", words, screen)
	}
	u.types(0, strings.Fields(found[1])...)
}

func (u user) neverShows(text string) {
	u.t.Helper()
	if strings.Contains(u.stdout.String(), text) {
		u.t.Errorf("stdout contains %q:\n%s", text, &u.stdout)
	}
}

// comesToShow repeats a command until it shows the text.
func (u user) comesToShow(text string, args ...string) {
	u.t.Helper()
	u.c.Eventually(text, 5*time.Minute, func(context.Context) error {
		u.fresh()
		Run(u.meta, args)
		if !strings.Contains(u.stdout.String(), text) {
			time.Sleep(time.Second)
			return fmt.Errorf("got:\n%s%s", &u.stdout, &u.stderr)
		}
		return nil
	})
}

func (u user) job(name string) *api.JobStatus {
	u.t.Helper()
	status, _, err := u.c.Up().Job(u.t.Context(), name, api.Query{})
	if err != nil {
		u.t.Fatal(err)
	}
	return status
}

// fakeTask returns a task block for the fake driver.
func fakeTask(name string, lines ...string) string {
	return fmt.Sprintf("task %q {\ndriver = \"fake\"\n%s\n}\n", name, strings.Join(lines, "\n"))
}

const (
	batchType = `type = "batch"`
	succeeds  = `config { run_for = "1s" }`
	exits3    = "config {\nrun_for = \"1s\"\nexit_code = 3\n}"
	nightly   = `periodic { crons = ["30 2 * * *"] }`
)

// smallMachine makes placements independent of the host that runs the tests.
type smallMachine struct{}

func (smallMachine) Fingerprint(string) (map[string]string, api.Resources, error) {
	return map[string]string{"kernel.name": "linux"}, api.Resources{CPU: 8000, Memory: 7168, Disk: 102400}, nil
}

func (smallMachine) Load(string) (*api.NodeLoad, error) { return &api.NodeLoad{}, nil }

// withScenarios saves time by running the scenarios on one cluster of small machines. Each starts with a new terminal
// and without jobs, but a name that was used before continues its version numbers.
func withScenarios(t *testing.T, clients int, scenarios ...func(user)) {
	withCluster(t, clients, func(u user) {
		for _, n := range u.c.Clients {
			n.RestartWith(func(c *client.Config) { c.Machine = smallMachine{} })
		}
		u.c.NodesReady(clients, time.Minute)
		for _, scenario := range scenarios {
			scenario(u.through(u.c.Up()))
			u.types(0, "status", "-t", "{{range .}}{{.Name}} {{end}}")
			for _, job := range slices.Backward(strings.Fields(u.stdout.String())) { // runs before their parents
				u.types(0, "stop", "-purge", job)
			}
		}
	})
}

// through returns a user on a new terminal, whose commands use the given client.
func (u user) through(cluster api.Cluster) user { return user{newTerminal(u.t, cluster), u.c} }

// after runs f on another terminal after a delay. The caller must call the returned function, which waits for f.
func (u user) after(d time.Duration, f func(other user)) (wait func()) {
	other := u.through(u.c.Up())
	var done sync.WaitGroup
	done.Go(func() {
		other.idles(d)
		f(other)
	})
	return done.Wait
}

// takes checks how long f runs, in seconds of virtual time.
func (u user) takes(least, most float64, f func()) {
	u.t.Helper()
	begun := time.Now()
	f()
	if took := time.Since(begun).Round(100 * time.Millisecond); took.Seconds() < least || took.Seconds() > most {
		u.t.Errorf("it took %s, want %v to %v seconds:\n%s", took, least, most, &u.stdout)
	}
}

// refuses checks that each command line fails with a short message that contains the given text.
func (u user) refuses(code int, lines map[string]string) {
	u.t.Helper()
	for line, want := range lines {
		u.types(code, strings.Fields(line)...)
		u.complains(want)
		if u.stdout.String() != "" || strings.Count(u.stderr.String(), "\n") > 2 {
			u.t.Errorf("cube %s printed %q and %q", line, &u.stdout, &u.stderr)
		}
	}
}

// hclBlock returns a block of a task file.
func hclBlock(header string, lines ...string) string {
	return header + " {\n" + strings.Join(lines, "\n") + "\n}\n"
}

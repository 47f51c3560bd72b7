//go:build integration

package e2e

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/test/waittest"
)

// process is an agent.
type process struct {
	name string
	exe  string // path of the binary; "" for the one that TestMain builds
	bind string
	host *machine // if set, the agent runs there and listens on all addresses
	args []string
	dir  string // data directory
	log  *lockedBuffer
	cmd  *exec.Cmd
	done chan struct{} // closed on exit, after err is set
	err  error
}

// lockedBuffer collects the output of a process. Tests can read it at any time.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func (p *process) start(t *testing.T) {
	t.Helper()
	start := (*exec.Cmd).Start
	if p.host == nil {
		needsOwnMachine(t)
		p.cmd = exec.Command(cmp.Or(p.exe, binary), "agent", "-bind", p.bind)
	} else {
		p.cmd = p.host.command(cmp.Or(p.exe, binary), "agent")
		start = p.host.start
	}
	p.cmd.Args = slices.Concat(p.cmd.Args, []string{"-name", p.name, "-data-dir", p.dir}, p.args)
	p.cmd.Stdout, p.cmd.Stderr = p.log, p.log
	if err := start(p.cmd); err != nil {
		t.Fatalf("start %s: %v", p.name, err)
	}
	p.done = make(chan struct{})
	go func(cmd *exec.Cmd, done chan struct{}) {
		p.err = cmd.Wait()
		close(done)
	}(p.cmd, p.done)
}

// end sends a signal and waits until the process has exited.
func (p *process) end(t *testing.T, s syscall.Signal) {
	t.Helper()
	select {
	case <-p.done:
		return
	default:
	}
	if err := p.cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		t.Fatalf("signal %s: %v", p.name, err)
	}
	select {
	case <-p.done:
	case <-time.After(patience):
		p.cmd.Process.Kill()
		t.Fatalf("%s did not exit within %s of %s. Log:\n%s", p.name, patience, s, tail(p.log.String(), 40))
	}
}

// fleet is a cluster of separate server and client processes.
type fleet struct {
	t       *testing.T
	servers []*process
	clients []*process
	id      string // cluster ID in the labels of the containers
}

// newAlone starts a single agent that is both server and client, and waits until its node is ready.
func newAlone(t *testing.T, bind string, more ...string) *fleet {
	t.Helper()
	agent := &process{name: "n1", bind: bind, dir: filepath.Join(t.TempDir(), "data"), log: &lockedBuffer{},
		args: append([]string{"-server", "-client"}, more...)}
	f := &fleet{t: t, servers: []*process{agent}}
	agent.start(t)
	t.Cleanup(f.close)
	waittest.Eventually(f.t, "the node is ready", generous, func() error { return f.nodesReady(1) })
	f.learnID()
	return f
}

// newFleet starts three servers on 127.0.0.1 to .3 and three clients on .4 to .6, and waits until all nodes are ready.
func newFleet(t *testing.T) *fleet {
	t.Helper()
	f := &fleet{t: t}
	base := t.TempDir()
	for i := 1; i <= 6; i++ {
		p := &process{bind: fmt.Sprintf("127.0.0.%d", i), log: &lockedBuffer{}, dir: filepath.Join(base, fmt.Sprint(i))}
		if i <= 3 {
			p.name, p.args = fmt.Sprintf("s%d", i),
				[]string{"-server", "-bootstrap-expect", "3", "-join", "127.0.0.1", "-join", "127.0.0.2"}
			f.servers = append(f.servers, p)
		} else {
			p.name, p.args = fmt.Sprintf("n%d", i-3), []string{"-client", "-join", "127.0.0.1", "-join", "127.0.0.2"}
			f.clients = append(f.clients, p)
		}
		p.start(t)
	}
	t.Cleanup(f.close)
	waittest.Eventually(f.t, "three nodes are ready", generous, func() error { return f.nodesReady(3) })
	f.learnID()
	return f
}

// join starts another client and waits until all nodes are ready.
func (f *fleet) join(name, bind string, more ...string) *process {
	f.t.Helper()
	p := &process{name: name, bind: bind, dir: filepath.Join(f.t.TempDir(), "data"), log: &lockedBuffer{},
		args: append([]string{"-client", "-join", f.servers[0].bind}, more...)}
	f.clients = append(f.clients, p)
	p.start(f.t)
	nodes := len(f.clients)
	for _, s := range f.servers {
		if slices.Contains(s.args, "-client") {
			nodes++
		}
	}
	waittest.Eventually(f.t, name+" is ready", generous, func() error { return f.nodesReady(nodes) })
	return p
}

// learnID asks for the cluster ID, which is in the labels of the containers.
func (f *fleet) learnID() {
	f.t.Helper()
	waittest.Eventually(f.t, "the server knows the cluster ID", 100*time.Second, func() error {
		h, err := f.api(0).Health(f.t.Context())
		if err != nil || h.Cluster == "" { // a follower may lag behind
			return fmt.Errorf("health: %+v, %v", h, err)
		}
		f.id = h.Cluster
		return nil
	})
}

func (f *fleet) close() {
	if f.t.Failed() {
		for _, p := range append(f.servers, f.clients...) {
			f.t.Logf("end of the log of %s:\n%s", p.name, tail(p.log.String(), 60))
		}
	}
	for _, p := range append(f.clients, f.servers...) {
		p.cmd.Process.Kill() // it may have exited
		<-p.done
	}
	for _, c := range f.containers() {
		// If an agent was killed while it removed a container, the engine finishes the job.
		out, err := exec.Command("docker", "rm", "-f", c.ID).CombinedOutput()
		if err != nil && !bytes.Contains(out, []byte("is already in progress")) &&
			!bytes.Contains(out, []byte("No such container")) {
			f.t.Errorf("docker rm -f %s: %v: %s", c.ID, err, out)
		}
	}
	removeNetworks(f.t, "cube.cluster="+f.id)
}

// removeNetworks removes the bridges and loopback aliases, which agents leave behind together with their containers.
func removeNetworks(t *testing.T, label string) {
	t.Helper()
	for id := range strings.FieldsSeq(docker(t, "network", "ls", "-q", "--filter", "label="+label)) {
		_ = exec.Command("docker", "network", "rm", id).Run() // an agent may have removed it in the meantime
	}
}

// api returns a client for the i-th server.
func (f *fleet) api(i int) *rest.Client {
	f.t.Helper()
	address := "http://" + f.servers[i].bind + ":5555"
	if host := f.servers[i].host; host != nil {
		address = host.apiAddress()
	}
	c, err := rest.NewClient(address)
	if err != nil {
		f.t.Fatal(err)
	}
	return c
}

// up returns a client for a running server.
func (f *fleet) up() *rest.Client {
	f.t.Helper()
	for i, s := range f.servers {
		select {
		case <-s.done:
		default:
			return f.api(i)
		}
	}
	f.t.Fatal("no running server")
	return nil
}

// leader waits for a leader and returns it.
func (f *fleet) leader() *process {
	f.t.Helper()
	var found *process
	waittest.Eventually(f.t, "there is a leader", 100*time.Second, func() error {
		l, err := f.up().Leader(f.t.Context())
		if err != nil {
			return err
		}
		for _, s := range f.servers {
			if s.name == l.Name {
				found = s
				return nil
			}
		}
		return fmt.Errorf("unknown leader %+v", l)
	})
	return found
}

func (f *fleet) nodesReady(want int) error {
	nodes, _, err := f.up().ListNodes(f.t.Context(), api.Query{})
	if err != nil {
		return err
	}
	ready := 0
	for _, n := range nodes {
		if n.Ready() && n.Connected {
			ready++
		}
	}
	if ready != want {
		return fmt.Errorf("%d of %d nodes are ready: %s", ready, len(nodes), describe(nodes))
	}
	return nil
}

func describe(nodes []*api.NodeView) string {
	var b strings.Builder
	for _, n := range nodes {
		fmt.Fprintf(&b, "%s %s %s; ", n.Name, n.Status, n.StatusReason)
	}
	return b.String()
}

// cube runs a command against a running server and returns its exit code and output.
func (f *fleet) cube(args ...string) (int, string) {
	f.t.Helper()
	return run(f.t, f.up().Address(), args...)
}

func run(t *testing.T, address string, args ...string) (int, string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = append(os.Environ(), "CUBE_ADDR="+address)
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatalf("cube %s: %v", strings.Join(args, " "), err)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

// said runs a command and returns its output, with an error unless it has the given exit code and contains want.
func (f *fleet) said(code int, want string, args ...string) (string, error) {
	f.t.Helper()
	got, out := f.cube(args...)
	if got != code || !strings.Contains(out, want) {
		return out, fmt.Errorf("cube %s: exit code %d, want %d and %q in:\n%s",
			strings.Join(args, " "), got, code, want, out)
	}
	return out, nil
}

// says runs a command and fails the test unless it has the given exit code and its output contains want.
func (f *fleet) says(code int, want string, args ...string) string {
	f.t.Helper()
	out, err := f.said(code, want, args...)
	if err != nil {
		f.t.Error(err)
	}
	return out
}

// does runs a command and stops the test if it fails.
func (f *fleet) does(args ...string) string {
	f.t.Helper()
	out, err := f.said(0, "", args...)
	if err != nil {
		f.t.Fatal(err)
	}
	return out
}

// comesToSay repeats a command until it succeeds and its output contains want.
func (f *fleet) comesToSay(within time.Duration, want string, args ...string) {
	f.t.Helper()
	waittest.Eventually(f.t, fmt.Sprintf("%s says %q", strings.Join(args, " "), want), within, func() error {
		_, err := f.said(0, want, args...)
		return err
	})
}

// applySettings replaces the cluster's settings, as soon as it has a leader.
func (f *fleet) applySettings(text string, flags ...string) {
	f.t.Helper()
	f.comesToSay(generous, "", append([]string{"settings", "apply", write(f.t, "cluster.hcl", text)}, flags...)...)
}

// patientSettings keep the servers from marking a node as down just because the machine stalls.
const patientSettings = "scheduling {\nnode_grace = \"10m\"\ndisconnect_after = \"10m\"\n}\n"

func directoryStore(path string) string { return fmt.Sprintf("backup { to = %q }\n", path) }

// container is a container of the fleet, as reported by Docker.
type container struct {
	ID, StartedAt, Node, Alloc string
	Running                    bool
}

// containers returns all containers of the fleet, in any state.
func (f *fleet) containers() []container {
	f.t.Helper()
	ids := strings.Fields(docker(f.t, "ps", "-aq", "--no-trunc", "--filter", "label=cube.cluster="+f.id))
	if len(ids) == 0 || f.id == "" {
		return nil
	}
	var found []struct {
		ID     string `json:"Id"`
		State  struct{ StartedAt, Status string }
		Config struct{ Labels map[string]string }
	}
	// If a container is removed between the two calls, docker fails but still prints the others.
	out, err := exec.Command("docker", append([]string{"inspect"}, ids...)...).Output()
	if jsonErr := json.Unmarshal(out, &found); jsonErr != nil {
		f.t.Fatalf("docker inspect: %v, %v", err, jsonErr)
	}
	var cs []container
	for _, c := range found {
		cs = append(cs, container{
			ID: c.ID, StartedAt: c.State.StartedAt, Node: c.Config.Labels["cube.node"],
			Alloc:   c.Config.Labels["cube.alloc"],
			Running: c.State.Status == "running",
		})
	}
	slices.SortFunc(cs, func(a, b container) int { return strings.Compare(a.ID, b.ID) })
	return cs
}

func (f *fleet) running() []container {
	return slices.DeleteFunc(f.containers(), func(c container) bool { return !c.Running })
}

// agree waits until exactly the given number of containers is running, one for each running instance of the job.
func (f *fleet) agree(job string, want int, within time.Duration) []container {
	f.t.Helper()
	var cs []container
	waittest.Eventually(f.t, fmt.Sprintf("docker and the servers agree on %d instances of %s", want, job), within, func() error {
		allocs, _, err := f.up().JobAllocations(f.t.Context(), job, api.Query{})
		if err != nil {
			return err
		}
		var known []string
		for _, a := range allocs {
			if a.Phase == api.PhaseRunning && a.Desired == api.DesiredRun {
				known = append(known, a.ID)
			}
		}
		cs = f.running()
		var seen []string
		for _, c := range cs {
			seen = append(seen, c.Alloc)
		}
		slices.Sort(known)
		slices.Sort(seen)
		if len(seen) != want || !slices.Equal(known, seen) {
			return fmt.Errorf("Docker is running %v, but the servers expect %v", seen, known)
		}
		return nil
	})
	return cs
}

// generous is how long a test waits for something that takes seconds on an idle machine.
const generous = 3 * time.Minute

func docker(t *testing.T, args ...string) string {
	t.Helper()
	needsOwnMachine(t)
	out, err := exec.Command("docker", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("docker %s: %v: %s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

func tail(s string, lines int) string {
	all := strings.Split(strings.TrimRight(s, "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

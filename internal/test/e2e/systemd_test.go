//go:build integration

package e2e

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// notifications is the socket on which systemd would receive an agent's messages.
type notifications struct {
	t    *testing.T
	conn net.PacketConn
}

// startNotifying starts an agent with a NOTIFY_SOCKET of its own.
func startNotifying(t *testing.T, p *process, socket string) *notifications {
	t.Helper()
	conn, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	t.Setenv("NOTIFY_SOCKET", socket)
	p.start(t)
	t.Setenv("NOTIFY_SOCKET", "")
	return &notifications{t, conn}
}

// await skips messages until one contains want.
func (n *notifications) await(want string) {
	n.t.Helper()
	n.conn.SetDeadline(time.Now().Add(2 * time.Minute))
	var got []string
	for buf := make([]byte, 4096); ; {
		size, _, err := n.conn.ReadFrom(buf)
		if err != nil {
			n.t.Fatalf("no message with %q in %q: %v", want, got, err)
		}
		got = append(got, string(buf[:size]))
		if strings.Contains(got[len(got)-1], want) {
			return
		}
	}
}

// TestAgentsAreReadyWithoutACluster starts and restarts agents in the situations in which 'systemctl start' or a
// package upgrade must not wait for another machine.
func TestAgentsAreReadyWithoutACluster(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	agent := func(n int, args ...string) *process {
		return &process{name: fmt.Sprint("a", n), bind: fmt.Sprint("127.0.104.", n), dir: t.TempDir(),
			log: &lockedBuffer{}, args: append(args, "-server", "-join", "127.0.104.1")}
	}
	mayRestart := func(p *process, code int, want string) {
		t.Helper()
		if got, out := run(t, p.bind, "server", "restart-lock", "-wait", "0"); got != code ||
			!strings.Contains(out, want) {
			t.Errorf("restart-lock on %s: exit code %d, want %d and %q in:\n%s", p.name, got, code, want, out)
		}
	}
	s1, s2 := agent(1, "-bootstrap-expect", "2"), agent(2, "-bootstrap-expect", "2")
	node := &process{name: "n1", bind: "127.0.104.3", dir: t.TempDir(), log: &lockedBuffer{}, args: []string{
		"-edge", "-join", "127.0.104.1", "-config", write(t, "agent.hcl", "client {\n  raw_exec = true\n}\n")}}
	mayRestart(s1, 1, "no agent is running at http://127.0.104.1:5555")

	socket := filepath.Join(t.TempDir(), "notify")
	f := &fleet{t: t, clients: []*process{node}}
	fromNode := startNotifying(t, node, socket)
	t.Cleanup(f.close)
	fromNode.await("READY=1\nSTATUS=Waiting for a server")
	mayRestart(node, 0, "This agent is a client")

	fromServer := startNotifying(t, s1, fmt.Sprint("@cube-test-", os.Getpid())) // systemd may use an abstract socket
	f.servers = append(f.servers, s1)
	fromServer.await("READY=1\nSTATUS=Waiting for a leader")
	mayRestart(s1, 0, "no other servers to wait for")

	s2.start(t)
	f.servers = append(f.servers, s2)
	fromServer.await("STATUS=Running as")
	fromNode.await("STATUS=Connected to a server")
	f.comesToSay(generous, "only two servers", "server", "restart-lock", "-wait", "0")
	mayRestart(s2, 1, "server a1 holds the restart lock")
	f.says(0, "a1", "audit", "-action", "server.restart-lock")

	f.does("task", "run", write(t, "raw.hcl", "task \"raw\" {\n  driver = \"raw_exec\"\n  command = \"/bin/sleep\"\n"+
		"  args = [\"600\"]\n}\n"))
	checkSocketStaysWithAgent(t, node, socket)
	f.does("task", "stop", "raw")

	s1.end(t, syscall.SIGTERM)
	fromServer.await("STOPPING=1")
	s2.end(t, syscall.SIGTERM)
	fromNode.await("STATUS=Waiting for a server")
	mayRestart(node, 0, "This agent is a client")
}

// checkSocketStaysWithAgent fails if the edge process or a task could send messages in the agent's name.
func checkSocketStaysWithAgent(t *testing.T, agent *process, socket string) {
	t.Helper()
	processes, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	var children string
	for _, dir := range processes {
		// A process that has exited in the meantime has neither file.
		command, _ := os.ReadFile(dir + "/cmdline")
		env, _ := os.ReadFile(dir + "/environ")
		if filepath.Base(dir) != fmt.Sprint(agent.cmd.Process.Pid) && bytes.Contains(env, []byte(socket)) {
			t.Errorf("%q has inherited NOTIFY_SOCKET", command)
		}
		if bytes.Contains(command, []byte(agent.dir)) {
			children += string(command)
		}
	}
	if !strings.Contains(children, "\x00edge\x00") || !strings.Contains(children, "\x00supervise\x00") {
		t.Errorf("the edge process and the task should both be running: %q", children)
	}
}

func TestAgentCheck(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	taken, err := net.Listen("tcp", "127.0.104.9:5556")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	empty := t.TempDir()
	t.Setenv("TMPDIR", empty) // where -dev would create its data directory
	for _, c := range []struct {
		config, flag string
		code         int
		want         string
	}{
		{`bind = "127.0.104.9"`, "-server", 0, "The configuration is valid"},
		{"", "-dev", 0, "The configuration is valid"},
		{"server {}\nnmae = \"a\"", "-server", 1, "agent.hcl:2"},
		{`log_level = "loud"`, "-server", 1, `invalid log level "loud"`},
		{`http = "127.0.0.1:99999"`, "-client", 1, "the port must be between"},
		{"", "-ui", 1, "must be a server, a client or both"},
	} {
		code, out := run(t, "", "agent", "-check", c.flag, "-config", write(t, "agent.hcl", c.config+"\n"),
			"-data-dir", filepath.Join(empty, "data"))
		if code != c.code || !strings.Contains(out, c.want) {
			t.Errorf("%+v: exit code %d:\n%s", c, code, out)
		}
	}
	if files, err := os.ReadDir(empty); err != nil || len(files) > 0 {
		t.Errorf("the check wrote %v, %v", files, err)
	}
}

//go:build integration

package e2e

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"cube/client/network/edge/web"
)

const (
	// byName makes the container call itself by its service name.
	byName       = "/relay?to=http://web:8080/"
	helloFromWeb = "200 hello from web"
)

func TestEdgeProcessLifecycle(t *testing.T) {
	t.Parallel()
	m := bootMachine(t, "m").withDocker(t)
	a := newSoloAgent(t, m, "127.0.0.1", "-edge").boot()
	a.logs("Edge: 127.0.0.1:80 (HTTP), 127.0.0.1:443 (HTTPS)")
	a.submit(strings.Replace(routedHello, "route", "expose \"7000\" {}\n  route", 1))
	a.serves("[::1]:80", byName, helloFromWeb)
	a.serves("127.0.0.1:7000", "/", helloFromWeb)
	// stillServes does not retry, and returns the ID of the only edge process.
	stillServes := func(when string) string {
		t.Helper()
		if got := a.get("127.0.0.1:80", byName); !strings.HasPrefix(got, helloFromWeb) {
			t.Fatalf("%s: %s", when, got)
		}
		return m.awaitEdges(t, 1, 1)[0]
	}
	first := stillServes("at first")
	status := m.sh(t, "cat /proc/%s/status", first)
	t.Log(regexp.MustCompile(`Rss.*`).FindAllString(status, -1))
	for _, want := range []string{"Uid:\t65531\t65531\t65531", "CapPrm:\t0000000000003400", "NoNewPrivs:\t1"} {
		if !strings.Contains(status, want) {
			t.Errorf("the edge process lacks %q:\n%s", want, status)
		}
	}

	a.end(t, syscall.SIGKILL)
	stillServes("without an agent")
	a.boot()
	if pid := stillServes("after an agent restart"); pid != first {
		t.Errorf("process %s was replaced by %s instead of being adopted", first, pid)
	}

	// The new version can't enter its directory.
	a.end(t, syscall.SIGTERM)
	a.exe = filepath.Join(t.TempDir(), "cube")
	m.sh(t, "cp -p %s %s; chmod 0 %s", binary, a.exe, a.edgeFile("work"))
	a.boot().says("node status", "its replacement failed to start")
	if pid := stillServes("after a failed upgrade"); pid != first {
		t.Errorf("process %s was replaced by %s", first, pid)
	}

	a.end(t, syscall.SIGTERM)
	m.sh(t, "chmod 700 %s", a.edgeFile("work"))
	old := m.connect(t, "tcp", "127.0.0.1:7000")
	answers := bufio.NewReader(old)
	useOldConnection := func() {
		t.Helper()
		fmt.Fprint(old, "HEAD / HTTP/1.1\r\nHost: web\r\n\r\n")
		if _, err := http.ReadResponse(answers, &http.Request{Method: "HEAD"}); err != nil {
			t.Fatal(err)
		}
	}
	useOldConnection()
	a.boot().logs("started the edge process")
	awaitText(t, "the edge's log", "replaced=true", func() string { return m.sh(t, "cat %s", a.edgeFile("edge.log")) })
	useOldConnection()
	old.Close()
	pid := stillServes("after an upgrade")
	a.serves("127.0.0.1:7000", "/", helloFromWeb)

	for _, signal := range []string{"KILL", "STOP", "TERM"} {
		m.sh(t, "kill -%s %s", signal, pid)
		awaitText(t, "after SIG"+signal+", the check for a new process", "true", func() string {
			written, _ := os.ReadFile(a.edgeFile("pid"))
			return fmt.Sprint(len(written) > 0 && string(written) != pid+"\n")
		})
		pid = stillServes("after SIG" + signal)
	}

	a.says("edge stop -data-dir "+a.dir, "Stop the agent first")
	a.end(t, syscall.SIGTERM)
	a.says("edge stop -data-dir "+a.dir, "Stopped the edge process")
	m.awaitEdges(t, 0, 0)
	if table := m.sh(t, "cat %s", a.edgeFile("table")); strings.Contains(table, "web.localhost") {
		t.Error("the saved table is not encrypted")
	}
	a.args = a.args[1:] // Without -server, the table can only come from disk.
	a.start(t)
	a.serves("127.0.0.1:80", byName, helloFromWeb)

	a.end(t, syscall.SIGKILL)
	m.sh(t, "rm -r %s", a.dir)
	m.awaitEdges(t, 0, 0)
}

func TestEdgeProcessEndsWithDevAgent(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	m := bootMachine(t, "m")
	a := newSoloAgent(t, m, "127.0.0.1", "-dev")
	t.Setenv("TMPDIR", "/run") // a killed agent leaves its directory behind
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGINT} {
		a.boot().serves("127.0.0.1:80", web.ReadyPath, "200 ")
		a.serves("127.0.0.2:80", web.ReadyPath, "connection refused")
		m.awaitEdges(t, 1, 1)
		a.end(t, signal)
		m.awaitEdges(t, 0, 0)
	}
}

func TestEdgeProcessFollowsItsNode(t *testing.T) {
	t.Parallel()
	m := bootMachine(t, "m")
	server := newSoloAgent(t, m, "127.0.0.1").boot()
	a := newSoloAgent(t, m, "127.0.0.2", "-edge", "-join", "127.0.0.1")
	a.name, a.args = "n2", a.args[1:]
	a.boot().serves("127.0.0.2:80", web.ReadyPath, "200 ")
	first := m.awaitEdges(t, 1, 1)[0]
	server.says("node drain n2", "drained")
	a.serves("127.0.0.2:80", web.ReadyPath, "503 ")

	a.end(t, syscall.SIGTERM)
	a.name, a.args = "n3", append(a.args, "-new-identity")
	a.boot().serves("127.0.0.2:80", web.ReadyPath, "200 ")
	if m.awaitEdges(t, 1, 1)[0] == first {
		t.Error("the process of the previous identity is still running")
	}

	t.Log(server.cube("node remove -force n3"))
	m.awaitEdges(t, 0, 0)
	a.serves("127.0.0.2:80", web.ReadyPath, "connection refused")
	awaitText(t, "the saved table", "no such file", func() string { return fmt.Sprint(os.Stat(a.edgeFile("table"))) })
}

func TestEdgeProcessPorts(t *testing.T) {
	t.Parallel()
	m := bootMachine(t, "m")
	occupy := func(address string) (l net.Listener) {
		if err := inNamespace(string(m.network), func() (err error) {
			l, err = net.Listen("tcp", address)
			return err
		}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		return l
	}
	occupy("[::1]:80")
	fallback := occupy("127.0.0.1:5580")
	config := write(t, "agent.hcl", "edge { http_port = 80 }")
	configure := func(text string) { m.sh(t, "printf '%s' >%s", text, config) }
	a := newSoloAgent(t, m, "127.0.0.1", "-config", config)
	a.start(t)
	a.logs("Error starting the agent: edge.http_port: port 80 is in use")
	<-a.done

	configure(`edge {}\nclient { raw_exec = true }`)
	for range 2 {
		a.boot().logs("Port 80 is in use: serving HTTP routes on port 5680 instead")
		a.serves("127.0.0.1:5680", web.ReadyPath, "200 ")
		a.says("node status -json n1", `"HTTPPort": 5680`)
		a.end(t, syscall.SIGTERM)
		a.says("edge stop -data-dir "+a.dir, "Stopped")
		fallback.Close()
	}

	a.boot().submit(`task "proxy" {
	  driver  = "raw_exec"
	  command = "true"
	  port "https" { static = 443 }
	}`)
	a.says("task explain proxy", "held by the node's edge")

	// The new sockets overlap with those of the running process.
	a.serves("127.0.0.1:5680", web.ReadyPath, "200 ")
	a.end(t, syscall.SIGTERM)
	configure(`edge { bind = "0.0.0.0" }`)
	a.boot().logs("Edge: *:5680 (HTTP), *:443 (HTTPS)")
	a.serves("127.0.0.9:5680", web.ReadyPath, "200 ")
	m.awaitEdges(t, 1, 1)
	a.serves("[::1]:5680", web.ReadyPath, "200 ")
}

func TestEdgeProcessesOfTwoClusters(t *testing.T) {
	t.Parallel()
	m := bootMachine(t, "m").withDocker(t)
	edge, plain := newSoloAgent(t, m, "127.0.0.2", "-edge").boot(), newSoloAgent(t, m, "127.0.0.3").boot()
	edge.submit(strings.Replace(routedHello, "route", "env = { CLUSTER = \"one\" }\n  route", 1))
	const environment = "/relay?to=http://web:8080/env"
	edge.serves("127.0.0.2:80", environment, `"CLUSTER":"one"`)
	m.awaitEdges(t, 1, 1) // the other node has no containers yet
	plain.submit(`task "web" {
	  image = "cube/hello:1"
	  env   = { CLUSTER = "two" }
	  port "http" { static = 8080 }
	}`)
	plain.serves("127.0.0.3:8080", environment, `"CLUSTER":"two"`)
	plain.end(t, syscall.SIGTERM)
	m.awaitEdges(t, 2, 2)
	plain.serves("127.0.0.3:8080", environment, `"CLUSTER":"two"`)

	plain.boot().says("task stop web", " stopped")
	plain.end(t, syscall.SIGTERM)
	m.awaitEdges(t, 1, 1)
	edge.serves("127.0.0.2:80", environment, `"CLUSTER":"one"`)
}

func TestEdgeProcessBehindFirewall(t *testing.T) {
	t.Parallel()
	m := bootMachine(t, "m").withDocker(t)
	m.sh(t, "iptables -A INPUT ! -i lo -m conntrack --ctstate NEW -j DROP")
	a := newSoloAgent(t, m, "127.0.0.1", "-edge").boot()
	a.submit(routedHello)
	a.serves("127.0.0.1:80", byName, helloFromWeb)

	m.sh(t, "iptables -I INPUT -i cube0 -m conntrack --ctstate NEW -j DROP") // comes before Cube's rule
	a.end(t, syscall.SIGTERM)                                                // A new agent checks at once.
	const allow = "iptables -I INPUT -i cube0 -d 10.82.0.1 -j ACCEPT"
	a.boot().says("task explain web", allow)
	m.sh(t, allow)
	a.serves("127.0.0.1:80", byName, helloFromWeb)
}

// TestEdgeProcessWithoutNames checks that containers keep Docker's DNS settings if they can't use the node's server.
func TestEdgeProcessWithoutNames(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, wrapper, edge, advice string }{
		{"not root", "setpriv --reuid=64999 --regid=64999 --clear-groups", "127.0.0.1:5580", "Start it with sudo"},
		{"no capability", "setpriv --bounding-set=-net_admin", "127.0.0.1:80", "Give the agent the CAP_NET_ADMIN"},
		{"other namespace", "ip netns exec other", "", "not in the agent's network namespace"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := bootMachine(t, "m").withDocker(t)
			home := homeFor(t, 64999)
			a := newSoloAgent(t, m, "127.0.0.1", "-edge")
			a.dir = filepath.Join(home, "data")
			a.exe = write(t, "cube", fmt.Sprintf("#!/bin/sh\nexec %s %s \"$@\"", c.wrapper, binary))
			m.sh(t, "chmod +x %s; chmod 666 /run/docker.sock; ip netns add other; ip -n other link set lo up", a.exe)
			a.boot().submit(routedHello)
			a.says("node status", c.advice)
			awaitText(t, "the container's DNS setting", "[]", func() string {
				return m.sh(t, "docker ps -q | xargs -r docker inspect -f {{.HostConfig.DNS}}")
			})
			if c.edge != "" {
				a.serves(c.edge, "/", helloFromWeb)
			}
			a.end(t, syscall.SIGTERM)
		})
	}
}

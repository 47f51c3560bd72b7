//go:build integration

package e2e

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"cube/api"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/local"
	"cube/internal/protocol/session"
	"cube/internal/test/waittest"
)

// elsewhere starts an agent that can't see the sockets of other agents, as if it ran on another machine.
func (f *fleet) elsewhere(name, bind string, args ...string) *process {
	f.t.Helper()
	dir, err := local.Dir()
	if err != nil {
		f.t.Fatal(err)
	}
	script := write(f.t, "cube", fmt.Sprintf("#!/bin/sh\nexec unshare -m sh -c "+
		`'mount -t tmpfs -o mode=755 none %s && exec "$0" "$@"' %s "$@"`, dir, binary))
	if err := os.Chmod(script, 0o700); err != nil {
		f.t.Fatal(err)
	}
	p := &process{name: name, exe: script, bind: bind, dir: filepath.Join(f.t.TempDir(), "data"), log: &lockedBuffer{},
		args: args}
	f.clients = append(f.clients, p)
	p.start(f.t)
	f.t.Cleanup(func() { p.end(f.t, syscall.SIGKILL) })
	return p
}

// codeOf waits for the agent to show a code.
func (f *fleet) codeOf(p *process) string {
	f.t.Helper()
	f.agentLogs(p, "Waiting to be accepted")
	return regexp.MustCompile(`run: cube \w+ accept (\S+)`).FindStringSubmatch(p.log.String())[1]
}

func TestJoinFromAnotherMachine(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.150.1")
	ready := func(want int) {
		t.Helper()
		waittest.Eventually(f.t, "the nodes are ready", generous, func() error { return f.nodesReady(want) })
	}
	n2 := f.elsewhere("n2", "127.0.150.2", "-client", "-join", "127.0.150.1")
	code := f.codeOf(n2)
	if out := f.says(0, "1 machine waiting to join", "node", "status"); strings.Contains(out, code) {
		t.Error("the server shows the code, so users would not copy it from the machine")
	}
	f.says(1, "no pending machine matches this code", "node", "accept", "k7fd-29qa-xtmw")
	f.says(0, "Accepted client n2", "node", "accept", code)
	ready(2)

	invitation := strings.TrimSpace(f.does("node", "invite", "-t", "{{.Invitation}}"))
	n3 := f.elsewhere("n3", "127.0.150.3", "-client", "-join", n2.bind, "-invite", invitation)
	ready(3)
	f.agentLogs(f.elsewhere("n4", "127.0.150.4", "-client", "-join", n2.bind, "-invite", invitation),
		"the invitation is invalid, has expired or has no uses left")
	reusable := strings.TrimSpace(f.does("node", "invite", "-count", "2", "-t", "{{.Invitation}}"))
	f.says(1, "CUBE_INVITE", "agent", "-client", "-join", n2.bind, "-invite", reusable)

	f.says(0, "Removed node n3", "node", "remove", "n3")
	f.agentLogs(n3, "this node was removed from the cluster")
	f.says(0, "Created root certificate", "operator", "trust", "rotate")

	// Simulate losing the server, and restore its snapshot on a new one.
	key, snapshot := write(t, "key", f.does("operator", "recovery-key")), filepath.Join(t.TempDir(), "cube.snap")
	f.does("operator", "backup", "save", snapshot)
	f.servers[0].end(t, syscall.SIGKILL)
	if err := os.RemoveAll(filepath.Join(f.servers[0].dir, "server")); err != nil {
		t.Fatal(err)
	}
	f.servers[0].start(t)
	ready(0)
	f.says(1, "must be accepted again", "operator", "backup", "restore", "-yes", snapshot)
	f.does("operator", "backup", "restore", "-yes", "-recovery-key", key, snapshot)
	ready(2)

	code = f.codeOf(f.elsewhere("s2", "127.0.150.5", "-server", "-join", "127.0.150.1"))
	f.says(1, "cube server accept "+code, "node", "accept", code)
	f.says(0, "Accepted server s2", "server", "accept", code)
	f.comesToSay(generous, "127.0.150.5:5556", "operator", "raft", "list-peers")
}

// TestAttackServerPort connects to port 5556 without being a member.
func TestAttackServerPort(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.151.1")
	dial := func() net.Conn { return dialTCP(t, "127.0.151.1:5556") }
	node := strings.TrimSpace(f.does("node", "status", "-t", "{{.ID}}", "n1"))
	hello := session.Hello{Role: api.RoleClient, Sender: node}
	if _, err := session.Dial(t.Context(), dial(), hello); err == nil {
		t.Error("opened a session without TLS")
	}
	for name, config := range map[string]*tls.Config{
		"TLS 1.2":       {MaxVersion: tls.VersionTLS12, NextProtos: []string{identity.ProtocolHTTP}},
		"unknown ALPN":  {NextProtos: []string{"x"}},
		"60 KB of ALPN": {NextProtos: slices.Repeat([]string{strings.Repeat("x", 249)}, 240)},
	} {
		config.InsecureSkipVerify = true
		if tls.Client(dial(), config).Handshake() == nil {
			t.Errorf("%s: the handshake succeeded", name)
		}
	}
	unnamed := tls.Client(dial(), &tls.Config{InsecureSkipVerify: true, ServerName: identity.ServerName})
	fmt.Fprint(unnamed, "GET /v1/jobs HTTP/1.0\r\nHost: server.cube\r\n\r\n")
	if answer, _ := io.ReadAll(unnamed); !strings.HasPrefix(string(answer), "HTTP/1.0 401") {
		t.Errorf("a client that names no protocol got %q", answer)
	}
	anonymous := tls.Client(dial(),
		&tls.Config{InsecureSkipVerify: true, NextProtos: []string{identity.ProtocolClient}})
	if _, err := session.Dial(t.Context(), anonymous, hello); err == nil {
		t.Error("opened a session without a certificate")
	}
	for _, role := range []api.Role{api.RoleClient, api.RoleServer} {
		forged, err := identity.New(role, node)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := forged.Connect(t.Context(), dial(), identity.ProtocolClient,
			func(identity.Peer) error { return nil })
		if err == nil {
			_, err = session.Dial(t.Context(), conn, session.Hello{Role: role, Sender: forged.Self().ID})
		}
		if api.CodeOf(err) != api.CodeUnauthenticated {
			t.Errorf("self-signed %s: got %v", role, err)
		}
	}

	// The server issues no session tickets, which could outlive a revocation.
	resuming := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{identity.ProtocolHTTP},
		ServerName: identity.ServerName, ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	put(t, tls.Client(dial(), resuming), "GET /v1/health HTTP/1.0\r\n\r\n")
	if _, cached := resuming.ClientSessionCache.Get(identity.ServerName); cached {
		t.Error("the server issued a session ticket")
	}
	f.comesToSay(generous, "TLS handshake failed", "audit", "-json")
	f.comesToSay(generous, "no valid certificate", "audit", "-json")
	f.says(0, "1 server, 1 client", "operator", "trust", "status")
}

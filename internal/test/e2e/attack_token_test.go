//go:build integration

package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/protocol/identity"
	"cube/internal/test/waittest"
)

// overTCP sends a raw request, with TLS unless config is nil, and returns the status and body.
func overTCP(t *testing.T, address string, config *tls.Config, request string) string {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	if config != nil {
		conn = tls.Client(conn, config)
	}
	resp, body := exchangeOn(t, conn, request)
	if resp == nil {
		return "no response"
	}
	return fmt.Sprint(resp.StatusCode, " ", body)
}

// tokenCluster is a server and a client, with a TLS configuration such as Prometheus would use.
type tokenCluster struct {
	*fleet
	tls *tls.Config
}

const tokenServer, tokenClient = "127.0.131.1", "127.0.131.2"

func TestAttackTokens(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, tokenServer, "-config", write(t, "agent.hcl", "debug = true\n"))
	f.join("n2", tokenClient)
	c := tokenCluster{f, &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "server.cube",
		NextProtos: []string{"http/1.1"}}}
	c.tls.RootCAs.AppendCertsFromPEM([]byte(f.does("operator", "trust", "root")))
	t.Run("requests", c.requests)
	t.Run("impostors", c.impostors)
	t.Run("leaks", c.leaks)
	t.Run("streams", c.streams)
	t.Run("login", c.login)
	t.Run("invitations", c.invitations)
	t.Run("intercepted join", c.interceptedJoin)
	t.Run("join flood", c.joinFlood)
	t.Run("unfinished handshakes", c.unfinishedHandshakes)
	t.Run("copied key", c.copiedKey)
	t.Run("node certificate", c.nodeCertificate) // stops n2
	t.Run("false identity", c.falseIdentity)
	t.Run("calls for another node", c.callsForAnotherNode)
	t.Run("expired and removed", c.expiredAndRemoved)
	t.Run("Raft from outside", c.raftFromOutside)
}

func (c tokenCluster) token(name, role string) string {
	return strings.TrimSpace(c.does("token", "create", name, "-role", role, "-t", "{{.Secret}}"))
}

func (c tokenCluster) requests(t *testing.T) {
	token := c.token("prometheus", "viewer")
	bearer := "Authorization: Bearer " + token
	forged := `X-Cube-Caller: {"Name":"eve","Subject":"eve","Owner":true}`
	for _, door := range []struct {
		address string
		tls     *tls.Config
	}{
		{tokenServer + ":5555", nil}, {tokenServer + ":5555", c.tls}, {tokenServer + ":5556", c.tls},
		{tokenClient + ":5555", c.tls},
	} {
		for request, want := range map[string]string{
			get("/v1/health"):                       `^200 {"Status":"ok"}\n$`,
			get("/v1/nodes", forged):                "^401 ",
			get("/v1/nodes", bearer+"x"):            "^401 ",
			get("/v1/metrics"):                      "^401 ",
			get("/debug/pprof/heap"):                "^401 ",
			get("/debug/pprof/heap", bearer):        "^403 ",
			get("/v1/metrics", bearer):              "(?s)^200 .*cube_server_leader_known 1",
			get("/v1/metrics?node=n2", bearer):      `(?s)^200 .*cube_build_info\S+ 1\n# HELP cube_client_connected`,
			get("/v1/metrics?node=nope", bearer):    "^404 ",
			get("/v1/nodes?token="+token, bearer):   "^400 .*not allowed in URLs",
			get("/v1/audit", bearer, forged):        "^403 .*token:prometheus",
			get("/v1/jobs", bearer, "Origin: null"): "^403 .*cross-origin",
		} {
			if got := overTCP(t, door.address, door.tls, request); !regexp.MustCompile(want).MatchString(got) {
				t.Errorf("%s, %q: got %.300s, want %s", door.address, request, got, want)
			}
		}
	}
	if got := overTCP(t, tokenClient+":5555", nil, get("/v1/nodes", bearer)); got[:3] != "401" {
		t.Errorf("the client accepted a token that it could read: %s", got)
	}
	for serverName, want := range map[string]string{"evil.test": "403", "server.cube": "200"} {
		config := &tls.Config{ServerName: serverName, InsecureSkipVerify: true, NextProtos: c.tls.NextProtos}
		if got := overTCP(t, tokenServer+":5556", config, get("/v1/jobs", bearer, "Host: evil.test")); got[:3] != want {
			t.Errorf("server name %s: got %s, want %s", serverName, got, want)
		}
	}
	old := c.tls.Clone()
	old.MaxVersion = tls.VersionTLS12
	if got := overTCP(t, tokenServer+":5555", old, get("/v1/health")); got != "no response" {
		t.Errorf("TLS 1.2: %s", got)
	}
	c.comesToSay(generous, "invalid token", "audit", "-json")
}

// impostors checks that a program on the agent's port gets neither credentials nor requests.
func (c tokenCluster) impostors(t *testing.T) {
	token := c.token("bait", "admin")
	invitation := strings.TrimSpace(c.does("access", "invite", "bait", "-role", "admin", "-t", "{{.Secret}}"))
	for _, start := range []func(*httptest.Server){(*httptest.Server).Start, (*httptest.Server).StartTLS} {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != rest.PathLocalAgent || r.Header.Get("Authorization") != "" {
				t.Errorf("the impostor received %s %s", r.Method, r.URL)
			}
			fmt.Fprint(w, "{}")
		}))
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		start(s)
		cli(t, nil, nil, "token", "list", "-address", s.URL).complains(t, "not logged in")
		cli(t, nil, []string{"CUBE_TOKEN=" + token}, "token", "list", "-address", s.URL).complains(t)
		cli(t, nil, []string{"XDG_CONFIG_HOME=" + t.TempDir()}, "login", s.URL, invitation).complains(t)
		s.Close()
	}
}

func (c tokenCluster) leaks(t *testing.T) {
	token := c.token("leaky", "viewer")
	file := write(t, "web.hcl", fmt.Sprintf("task \"web\" {\n  image = \"x\"\n  env = { T = %q }\n}\n", token))
	for want, s := range map[string]said{
		"not allowed in arguments":  cli(t, nil, nil, "node", "status", "-token="+token),
		"must be a path":            cli(t, nil, []string{"CUBE_TOKEN_FILE=" + token}, "node", "status"),
		"CUBE_TOKEN: invalid token": cli(t, nil, []string{"CUBE_TOKEN=" + token + "0"}, "node", "status"),
		"=/dev/null: invalid token": cli(t, nil, []string{"CUBE_TOKEN_FILE=/dev/null"}, "node", "status"),
		"Warning: " + file + ":3: ": cli(t, nil, nil, "task", "validate", file),
	} {
		if !strings.Contains(s.err, want) || strings.Contains(s.out+s.err, token) {
			t.Errorf("got %+v, want %q and no token", s, want)
		}
	}
	overTCP(t, tokenClient+":5555", c.tls, get("/v1/audit", "Authorization: Bearer "+token))
	for _, p := range []*process{c.servers[0], c.clients[0]} {
		files, _ := exec.Command("grep", "-rlF", "-D", "skip", token, p.dir).Output()
		if len(files) > 0 || strings.Contains(p.log.String(), token) {
			t.Errorf("%s has logged or stored the token: %s", p.name, files)
		}
	}
}

// streams uses a login, because a user's roles outlive the token. This ensures that the streams end because of the
// token and not because a role was lost.
func (c tokenCluster) streams(t *testing.T) {
	c.does("run", write(t, "web.hcl", "task \"web\" {\n  image = \"cube/hello:1\"\n  args = [\"-lines\", \"1\"]\n}\n"))
	env := []string{"XDG_CONFIG_HOME=" + t.TempDir(), "CUBE_ADDR=" + tokenClient + ":5555"}
	invitation := c.does("access", "invite", "mallory", "-role", "developer", "-t", "{{.Secret}}")
	if s := cli(t, strings.NewReader(invitation), env, "login", tokenServer); s.code != 0 {
		t.Fatalf("%+v", s)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var streams sync.WaitGroup
	defer streams.Wait()
	for _, args := range []string{"logs -f web", "events -f", "task exec web -- /hello -listen none -lines 1"} {
		cmd := exec.CommandContext(ctx, binary, strings.Fields(args)...)
		var out, problem lockedBuffer
		cmd.Stdout, cmd.Stderr = &out, &problem
		cmd.Env = append(os.Environ(), env...)
		streams.Go(func() {
			if err := cmd.Run(); err == nil || ctx.Err() != nil {
				t.Errorf("%s did not fail after the revocation: %v\n%s", args, err, &problem)
			}
		})
		waittest.Eventually(c.t, args+" is streaming", generous, func() error {
			if out.String() == "" {
				return errors.New(problem.String())
			}
			return nil
		})
	}
	c.does("token", "revoke", "mallory")
}

func (c tokenCluster) login(t *testing.T) {
	config := t.TempDir()
	expect := func(code int, want string, args ...string) {
		t.Helper()
		s := cli(t, nil, []string{"XDG_CONFIG_HOME=" + config, "CUBE_ADDR=" + tokenServer}, args...)
		if s.code != code || !strings.Contains(s.out+s.err, want) {
			t.Errorf("cube %v: got %+v, want exit code %d and %q", args, s, code, want)
		}
	}
	invited := cli(t, nil, nil, "access", "invite", "alice", "-role", "viewer", "-address", tokenServer)
	login := strings.Fields(invited.out)[1:]
	cli(t, nil, []string{"XDG_CONFIG_HOME=/proc/none"}, login...).complains(t, "failed to write")
	expect(0, "as alice (viewer in all namespaces)", login...)
	expect(1, "already used", login...)
	expect(0, "alice", "access", "whoami")
	expect(0, "n2", "node", "status", "-self", "-address", tokenClient+":5555")
	if info, err := os.Stat(filepath.Join(config, "cube", "logins.json")); err != nil || info.Mode() != 0o600 {
		t.Errorf("login file: %v, %v", info, err)
	}

	// A local server of another cluster takes precedence. Without one, commands go to the saved address.
	laptop := account{t: t, ns: newNamespace(t), env: []string{"XDG_CONFIG_HOME=" + config}}
	laptop.says(1, "https://"+tokenServer+":5556", "access", "whoami")
	laptop.startServer("laptop")

	// If the saved address is down, the login uses another server, unless the command is meant for a specific one.
	const down = "127.0.131.9"
	file := filepath.Join(config, "cube", "logins.json")
	saved, _ := os.ReadFile(file)
	moved := strings.Replace(string(saved), "https://"+tokenServer, "https://"+down, 1)
	if err := os.WriteFile(file, []byte(moved), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(1, "cannot connect", "access", "whoami", "-address", down)
	client, err := rest.NewTokenClient(down, c.credentialWithFallback(t))
	if err == nil {
		_, err = client.WhoAmI(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := client.Leave(t.Context()); api.CodeOf(err) != api.CodeUnavailable {
		t.Errorf("another server was asked to leave: %v", err)
	}

	expect(0, "Logged out of https://"+down, "logout")
	expect(0, "Not logged in", "logout")
	expect(1, "no valid token", "token", "revoke", "alice")
}

func (c tokenCluster) credentialWithFallback(t *testing.T) rest.Credential {
	token := c.token("fallback", "viewer")
	pin, err := identity.TokenPin(token)
	if err != nil {
		t.Fatal(err)
	}
	return rest.Credential{Secret: token, Pin: pin, Fallbacks: []string{tokenServer + ":5556"}}
}

// nodeCertificate checks that a node's key gives no access to the API, either directly or over a session.
func (c tokenCluster) nodeCertificate(t *testing.T) {
	c.clients[0].end(t, syscall.SIGINT)
	stolen := stealKey(t, c.clients[0], api.RoleClient)
	resp, body := exchangeOn(t, connectAs(t, stolen, identity.ProtocolHTTP), get("/v1/nodes"))
	if resp == nil || resp.StatusCode != http.StatusUnauthorized {
		t.Errorf("HTTPS with a node's certificate: %q", body)
	}
	s := openSession(t, stolen)
	for _, path := range []string{"/v1/nodes", "/v1/operator/snapshot", "/v1/metrics", "/debug/pprof/heap"} {
		_, err := rest.NewTransportClient(s.Transport()).Download(t.Context(), path)
		if api.CodeOf(err) != api.CodeUnauthenticated {
			t.Errorf("%s on a node's session: %v", path, err)
		}
	}
	c.comesToSay(generous, "client/"+stolen.Self().ID, "audit", "-json")
}

//go:build integration

package e2e

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"

	"cube/api"
	"cube/internal/test/waittest"
)

// uiFleet is a cluster of three servers.
type uiFleet struct{ *fleet }

func TestUISignIn(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := uiFleet{&fleet{t: t}}
	for i := 1; i <= 3; i++ {
		p := &process{name: fmt.Sprint("s", i), bind: fmt.Sprint("127.0.183.", i), log: &lockedBuffer{},
			dir: t.TempDir(), args: []string{"-server", "-bootstrap-expect", "3", "-join", "127.0.183.1",
				"-join", "127.0.183.2"}}
		f.servers = append(f.servers, p)
		p.start(t)
	}
	t.Cleanup(f.close)
	f.learnID()
	waittest.Eventually(f.t, "all servers vote", generous, f.voters)
	f.onAServer()
	f.otherUsersSeeNoCode()
	f.proxyNeverUsesTheSocket()
	f.onALaptop()
}

// parseUILink returns the host:port and the code of a link from cube ui.
func parseUILink(t *testing.T, link string) (address, code string) {
	t.Helper()
	u, err := url.Parse(strings.TrimSpace(link))
	if err != nil || !regexp.MustCompile(`^code=\w{4}(-\w{4}){3}$`).MatchString(u.Fragment) {
		t.Fatalf("link %q: %v", link, err)
	}
	return u.Host, strings.TrimPrefix(u.Fragment, "code=")
}

// browserToken does what the sign-in page does.
func browserToken(t *testing.T, address, code string) string {
	t.Helper()
	got := overTCP(t, address, nil, post("/v1/access/sign-in", "", "Authorization: Bearer "+code))
	var token api.IssuedToken
	if err := json.Unmarshal([]byte(strings.TrimPrefix(got, "200 ")), &token); err != nil {
		t.Fatalf("sign in: %s", got)
	}
	return token.Secret
}

func (f uiFleet) expect(address, request, want string) {
	f.t.Helper()
	if got := overTCP(f.t, address, nil, request); !regexp.MustCompile(want).MatchString(got) {
		f.t.Errorf("%s, %q: got %.300s, want %s", address, request, got, want)
	}
}

// rejectsOtherSites checks that web pages can neither use a token nor use up a code, and returns the browser token.
func (f uiFleet) rejectsOtherSites(address, code string) string {
	f.t.Helper()
	attacks := [][]string{
		{"Origin: http://evil.test"}, {"Origin: null"}, {"Origin: http://localhost:1"}, {"Sec-Fetch-Site: same-site"},
		{"Host: evil.test"}, {"Host: evil.test", "Origin: http://evil.test"}, {"Host: localhost.evil.test"},
	}
	for _, attack := range attacks {
		f.expect(address, post("/v1/access/sign-in", "", append(attack, "Authorization: Bearer "+code)...), "^403")
	}
	token := browserToken(f.t, address, code)
	for _, attack := range attacks {
		f.expect(address, get("/v1/jobs", append(attack, "Authorization: Bearer "+token)...), "^403")
		f.expect(address, get("/v1/watch", append(attack, "Upgrade: websocket", "Connection: Upgrade")...), "^403")
	}
	f.expect(address, get("/ui/", "Host: evil.test"), "^403")
	f.expect(address, post("/v1/access/sign-in", "", "Authorization: Bearer "+code), "^401")
	f.expect(address, get("/v1/jobs"), "^401")
	return token
}

func (f uiFleet) onAServer() {
	t, server := f.t, f.servers[1].bind+":5555"
	env := []string{"CUBE_ADDR=" + server, "SSH_CONNECTION=a b c d", "DISPLAY=:0"}
	s := cli(t, nil, env, "ui", "web/app", "-namespace", "shop")
	if !strings.HasPrefix(s.out, "http://"+server+"/ui/jobs/shop:web#") || !strings.Contains(s.err, "ssh -N -L") {
		t.Errorf("over SSH: %+v", s)
	}
	token := f.rejectsOtherSites(parseUILink(t, s.out))
	whoami := get("/v1/access/whoami", "Authorization: Bearer "+token)
	f.expect(server, whoami, `^200 .*@s2".*"Owner":true`)
	id := regexp.MustCompile(`(?m)^(\w+) +\S+@s2 +browser .* admin in all`).FindStringSubmatch(f.does("token", "list"))
	if id == nil {
		t.Fatalf("the browser is not listed:\n%s", f.does("token", "list"))
	}
	f.says(0, "Revoked browser token", "token", "revoke", id[1])
	f.expect(server, whoami, "^401")
	f.says(1, "-node cannot be combined with a job", "ui", "web", "-node", "n1")
	f.says(1, "between 1 second and 10m", "ui", "-for", "1h")
}

// otherUsersSeeNoCode plays a user who reads the browser's arguments and gets to the address first.
func (f uiFleet) otherUsersSeeNoCode() {
	t := f.t
	dir := t.TempDir()
	arguments := filepath.Join(dir, "arguments")
	script := fmt.Sprintf("#!/bin/sh\necho \"$@\" > %[1]s.new && mv %[1]s.new %[1]s\n", arguments)
	if err := os.WriteFile(filepath.Join(dir, "xdg-open"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	ui := f.startUI([]string{"CUBE_ADDR=" + f.servers[0].bind, "PATH=" + dir + ":" + os.Getenv("PATH"), "DISPLAY=:0",
		"SSH_CONNECTION=", "SUDO_USER="}, "-node", "n1")
	var opened []byte
	waittest.Eventually(f.t, "the browser starts", 50*time.Second, func() (err error) {
		opened, err = os.ReadFile(arguments)
		return err
	})
	u, err := url.Parse(strings.TrimSpace(string(opened)))
	if err != nil || strings.Contains(string(opened), ui.code) {
		t.Fatalf("the browser's arguments: %s, %v", opened, err)
	}
	thief := exec.Command("bash", "-c",
		`exec 3<>/dev/tcp/127.0.0.1/$0 && printf 'GET %s HTTP/1.0\r\n\r\n' $1 >&3 && cat <&3`, u.Port(), u.Path)
	thief.Dir = "/"
	thief.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 61183, Gid: 61183}}
	if out, err := thief.CombinedOutput(); !strings.Contains(string(out), " 403 ") {
		t.Errorf("another user got %s, %v", out, err)
	}
	f.expect(u.Host, get("/"), "^403")
	conn, err := net.Dial("tcp", u.Host)
	if err != nil {
		t.Fatal(err)
	}
	want := "http://" + ui.address + "/ui/nodes/n1#code=" + ui.code
	if resp, _ := exchangeOn(t, conn, get(u.Path)); resp == nil || resp.Header.Get("Location") != want {
		t.Errorf("the browser got %+v, want a redirect to %s", resp, want)
	}
	if err := ui.Wait(); err != nil {
		t.Errorf("cube ui: %v", err)
	}
}

type runningUI struct {
	*exec.Cmd
	address, code string
}

// startUI starts cube ui and waits for its link.
func (f uiFleet) startUI(env []string, args ...string) runningUI {
	f.t.Helper()
	cmd := exec.CommandContext(f.t.Context(), binary, append([]string{"ui"}, args...)...)
	messages := &lockedBuffer{}
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = messages
	out, err := cmd.StdoutPipe()
	err = errors.Join(err, cmd.Start())
	if err != nil {
		f.t.Fatal(err)
	}
	link, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		f.t.Fatalf("cube ui: %v: %s", cmd.Wait(), messages)
	}
	address, code := parseUILink(f.t, link)
	return runningUI{cmd, address, code}
}

// proxyNeverUsesTheSocket starts the proxy as root on a server, where the socket would make every request root's.
func (f uiFleet) proxyNeverUsesTheSocket() {
	ui := f.startUI([]string{"CUBE_ADDR=" + f.servers[0].bind}, "-print", "-port", "18183")
	if ui.address != "127.0.0.1:18183" {
		f.t.Errorf("the link leads to %s", ui.address)
	}
	whoami := get("/v1/access/whoami", "Authorization: Bearer "+f.rejectsOtherSites(ui.address, ui.code))
	f.expect(ui.address, whoami, `^200 .*"Owner":true`)
	if err := errors.Join(ui.Process.Signal(syscall.SIGINT), ui.Wait()); err != nil {
		f.t.Errorf("Ctrl-C: %v", err)
	}
	f.expect(f.servers[0].bind+":5555", whoami, "^401")
}

func (f uiFleet) onALaptop() {
	t, first := f.t, f.servers[0]
	// The CLI finds no socket for a forwarded port, just as if the server were on another machine.
	const remote = "127.0.183.9"
	balancePort(t, remote, 5556, first.bind)
	env := []string{"XDG_CONFIG_HOME=" + t.TempDir(), "CUBE_ADDR=" + remote}
	invitation := strings.TrimSpace(f.does("access", "invite", "alice", "-role", "viewer", "-t", "{{.Secret}}"))
	if s := cli(t, nil, env, "login", remote, invitation); s.code != 0 {
		t.Fatalf("login: %+v", s)
	}
	ui := f.startUI(env, "-print")
	defer ui.Wait()
	defer ui.Process.Kill()
	if !strings.HasPrefix(ui.address, "127.0.0.1:") {
		t.Fatalf("the link leads to %s", ui.address)
	}
	token := f.rejectsOtherSites(ui.address, ui.code)
	whoami := get("/v1/access/whoami", "Authorization: Bearer "+token)
	f.expect(ui.address, whoami, `^200 {"Name":"alice"`)
	watchAsBrowser(t, "ws://"+ui.address, nil, token)

	first.end(t, syscall.SIGKILL)
	waittest.Eventually(f.t, "the proxy uses another server", 100*time.Second, func() error {
		if got := overTCP(t, ui.address, nil, whoami); !strings.HasPrefix(got, "200") {
			return errors.New(got)
		}
		return nil
	})
	f.servers[1].end(t, syscall.SIGKILL)
	f.servers[2].end(t, syscall.SIGKILL)
	f.expect(ui.address, whoami, "^503 .*cannot reach any server")
	f.expect(ui.address, get("/ui/jobs"), "(?is)^200 .*<html")

	impostor := newAlone(t, first.bind)
	f.expect(ui.address, whoami, "^503 .*not a server of the cluster")
	if log := impostor.does("audit"); strings.Contains(log, "invalid token") {
		t.Errorf("another cluster has received the token:\n%s", log)
	}
}

// watchAsBrowser checks that a WebSocket works with a browser token.
func watchAsBrowser(t *testing.T, base string, options *websocket.DialOptions, token string) {
	t.Helper()
	conn, _, err := websocket.Dial(t.Context(), base+"/v1/watch", options)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.CloseNow()
	socket := websocket.NetConn(t.Context(), conn, websocket.MessageText)
	_ = socket.SetDeadline(time.Now().Add(patience))
	fmt.Fprintf(socket, `{"Token": %q}`, token)
	io.WriteString(socket, `{"Sub": 1, "Path": "/v1/access/whoami"}`)
	for messages := json.NewDecoder(socket); ; {
		var m struct {
			Body  *api.CallerInfo
			Error *api.Error
		}
		if err := messages.Decode(&m); err != nil || m.Error != nil {
			t.Fatalf("watch: %v, %v", err, m.Error)
		}
		if m.Body != nil && m.Body.Browser {
			return
		}
	}
}

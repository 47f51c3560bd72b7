//go:build integration

package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/seal"
	"cube/internal/protocol/session"
	"cube/internal/test/waittest"
)

// firstTestUID and the following IDs are not expected to belong to an account.
const firstTestUID = 61300

func socketDirOf(uid int) string { return fmt.Sprint("/tmp/cube-", uid) }

// homeFor returns a temporary directory that belongs to uid.
func homeFor(t *testing.T, uid int) string {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "cube-home-")
	if err == nil {
		err = os.Chown(dir, uid, uid)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		os.RemoveAll(dir)
		os.Remove(socketDirOf(uid))
	})
	return dir
}

// account runs commands as a user in a network namespace, with only the given environment.
type account struct {
	t   *testing.T
	ns  *namespace
	uid int
	env []string
}

func (a account) with(env ...string) account {
	a.env = env
	return a
}

func (a account) command(args ...string) *exec.Cmd {
	cmd := a.ns.command("setpriv", append([]string{fmt.Sprint("--reuid=", a.uid), fmt.Sprint("--regid=", a.uid),
		"--clear-groups", binary}, args...)...)
	cmd.Dir = "/"
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH")}, a.env...)
	return cmd
}

func (a account) try(code int, want string, args ...string) error {
	cmd := a.command(args...)
	var out lockedBuffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		return err
	}
	defer time.AfterFunc(time.Minute, func() { cmd.Process.Kill() }).Stop()
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != code || !strings.Contains(out.String(), want) {
		return fmt.Errorf("cube %v as %d: %v, want exit code %d and %q in:\n%s", args, a.uid, err, code, want, &out)
	}
	return nil
}

func (a account) says(code int, want string, args ...string) {
	a.t.Helper()
	if err := a.try(code, want, args...); err != nil {
		a.t.Error(err)
	}
}

// startServer starts a server on the default ports and waits until it is the leader.
func (a account) startServer(name string) {
	a.t.Helper()
	cmd := a.command("agent", "-server", "-name", name, "-data-dir", homeFor(a.t, a.uid))
	if err := cmd.Start(); err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() {
		cmd.Process.Signal(os.Interrupt)
		cmd.Wait()
	})
	waittest.Eventually(a.t, name+" is up", generous, func() error {
		return a.try(0, "@"+name, "access", "whoami")
	})
}

// TestAttackLocalUsers runs two servers that both have the address 127.0.0.1:5555 and share /run.
func TestAttackLocalUsers(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	root, elsewhere := account{t: t, ns: newNamespace(t)}, account{t: t, ns: newNamespace(t)}
	sudoer, bob := account{t, root.ns, firstTestUID + 1, nil}, account{t, root.ns, firstTestUID + 2, nil}
	root.with(fmt.Sprint("SUDO_UID=", sudoer.uid)).startServer("first")
	elsewhere.startServer("second")

	root.with("CUBE_ADDR=localhost", "USER=eve", "TMPDIR=/nowhere").says(0, "root@first", "access", "whoami")
	sudoer.says(0, "", "token", "list")
	bob.with("USER=root", fmt.Sprint("SUDO_UID=", bob.uid)).says(1, "cube access grant", "node", "status")
	root.says(0, "", "access", "grant", fmt.Sprint("unix:", bob.uid), "viewer")
	bob.says(0, "first", "server", "members")
	bob.says(1, "admin", "token", "create", "mine", "-role", "admin")
}

func TestAttackSocketOfAnotherUser(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	root := account{t: t, ns: newNamespace(t)}
	eve, bob := account{t, root.ns, firstTestUID + 3, nil}, account{t, root.ns, firstTestUID + 4, nil}
	eve.startServer("impostor")
	owner := fmt.Sprint("is run by another user, ", eve.uid)
	bob.says(1, owner, "node", "status")
	root.says(0, owner, "node", "status")
	root.says(0, owner, "access", "grant", fmt.Sprint("unix:", bob.uid), "viewer")
	root.says(1, "may contain secrets", "task", "run", taskFile(t, "web", "cube/hello:1"))
	root.says(1, "may contain secrets", "node", "accept", "k7fd-29qa-xtmw")
	set := root.command("secret", "set", "db")
	set.Stdin = strings.NewReader("root's password")
	if out, err := set.CombinedOutput(); err == nil || !strings.Contains(string(out), owner) {
		t.Errorf("secret set: %v, %s", err, out)
	}
	eve.says(0, "No secrets", "secret", "list")
	root.with(fmt.Sprint("SUDO_UID=", eve.uid)).says(0, "", "token", "list")

	trusting := "CUBE_ADDR=unix://" + socketDirOf(eve.uid) + "/127.0.0.1:5555.sock"
	root.with(trusting).says(0, "", "task", "run", "-detach", taskFile(t, "web", "cube/hello:1"))
	bob.with(trusting).says(0, "impostor", "server", "members")
}

func TestAttackSocketDirectory(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	victim := account{t, newNamespace(t), firstTestUID + 5, nil}
	dir, home := socketDirOf(victim.uid), homeFor(t, victim.uid)
	directory := func(owner int, mode os.FileMode) func() error {
		return func() error { return errors.Join(os.Mkdir(dir, 0), os.Chmod(dir, mode), os.Chown(dir, owner, owner)) }
	}
	link := func(owner int) func() error {
		return func() error { return errors.Join(os.Symlink(home, dir), os.Lchown(dir, owner, owner)) }
	}
	replace := func(t *testing.T, plant func() error) {
		if err := errors.Join(os.RemoveAll(dir), plant()); err != nil {
			t.Fatal(err)
		}
	}
	for want, plant := range map[string]func() error{
		"it is a symbolic link": link(victim.uid), "other users can write to it": directory(victim.uid, 0o777),
	} {
		replace(t, plant)
		victim.says(1, dir+" is not safe to use because "+want, "agent", "-server", "-data-dir", home)
	}

	// Another user who claims the directory name first can neither block the agent nor take over its socket.
	defer os.RemoveAll(dir + "-1")
	for name, plant := range map[string]func() error{
		"link": link(firstTestUID), "directory": directory(firstTestUID, 0o777),
	} {
		t.Run(name, func(t *testing.T) {
			replace(t, plant)
			account{t, victim.ns, victim.uid, nil}.startServer("s1")
			if sockets, _ := filepath.Glob(dir + "/*.sock*"); len(sockets) > 0 {
				t.Errorf("the agent created %v", sockets)
			}
		})
	}
}

// TestAttackAPIFromContainer runs the CLI as root in a container on the server's machine.
func TestAttackAPIFromContainer(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	// Docker doesn't report the gateway until it has been restarted once. It is the subnet's first address.
	subnet := strings.TrimSpace(docker(t, "network", "inspect", "bridge", "-f", "{{(index .IPAM.Config 0).Subnet}}"))
	gateway := netip.MustParsePrefix(subnet).Masked().Addr().Next().String()
	p := &process{name: "s1", bind: gateway, dir: t.TempDir(), log: &lockedBuffer{},
		args: []string{"-server", "-http", "0.0.0.0:15130"}}
	p.start(t)
	defer p.end(t, syscall.SIGINT)
	address := gateway + ":15130"
	waittest.Eventually(t, "the host can use its own address", generous, func() error {
		if code, out := run(t, address, "token", "list"); code != 0 {
			return errors.New(out)
		}
		return nil
	})
	token := strings.TrimSpace(cli(t, nil, nil, "token", "create", "ci", "-role", "viewer", "-address", address).out)
	for _, c := range []struct{ network, address, token, want string }{
		{"bridge", "127.0.0.1:15130", "", "cannot connect"},
		{"bridge", "unix:///run/cube/0.0.0.0:15130.sock", "", "cannot connect"},
		{"bridge", address, "", "you are not logged in"},
		{"host", "127.0.0.1:15130", "", "you are not logged in"},
		{"bridge", gateway + ":5556", "", "you are not logged in"},
		{"host", gateway + ":5556", "", "you are not logged in"},
		{"bridge", address, token, "token:ci"},
	} {
		out, _ := exec.Command("docker", "run", "--rm", "--user", "0", "--network", c.network, "-v", binary+":/cube:ro",
			"-e", "CUBE_ADDR="+c.address, "-e", "CUBE_TOKEN="+c.token, "--entrypoint", "/cube", "cube/hello:1",
			"access", "whoami").CombinedOutput()
		if !strings.Contains(string(out), c.want) {
			t.Errorf("%+v: got %s", c, out)
		}
	}
	attackFromBridge(t, p)
	for request, want := range map[string]string{
		get("/v1/jobs", "Authorization: Bearer "+token): `400 {"Code":"invalid","Message":"this address requires TLS`,
		get("/v1/health", "Host: evil.test"):            "403 ",
	} {
		if got := overTCP(t, address, nil, request); !strings.HasPrefix(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// attackFromBridge connects to the cluster's internal ports from a container that has no key.
func attackFromBridge(t *testing.T, server *process) {
	id := strings.TrimSpace(docker(t, "run", "-d", "--network", "bridge", "cube/hello:1"))
	defer docker(t, "rm", "-f", id)
	inside := network("/proc/" + strings.TrimSpace(docker(t, "inspect", "-f", "{{.State.Pid}}", id)) + "/ns/net")
	stranger := newKey(t, api.RoleClient)
	conn, err := stranger.Connect(t.Context(), inside.connect(t, "tcp", server.bind+":5556"), identity.ProtocolClient,
		anyPeer)
	if err == nil {
		_, err = session.Dial(t.Context(), conn, session.Hello{Role: api.RoleClient, Sender: stranger.Self().ID})
	}
	wantCode(t, "a session", err, api.CodeUnauthenticated)

	gossip := server.bind + ":5557"
	stream := inside.connect(t, "tcp", gossip)
	io.WriteString(stream, pack(t, 6, map[string]any{"Nodes": 0, "UserStateLen": 0, "Join": true}))
	if members, err := io.ReadAll(stream); len(members) > 0 || os.IsTimeout(err) {
		t.Errorf("asked for the members in clear: got %q, %v", members, err)
	}
	ping := []byte(pack(t, 0, map[string]any{"SeqNo": 1}))
	udp := inside.connect(t, "udp", gossip)
	for _, packet := range [][]byte{ping, seal.NewKey().Seal("gossip packet", ping)} {
		if _, err := udp.Write(packet); err != nil {
			t.Fatal(err)
		}
	}
	// The same ping is answered when sent with the right key. Any replies to the earlier pings would have arrived
	// first.
	pong(t, inside.connect(t, "udp", gossip),
		stealKey(t, server, api.RoleServer).GossipKeys()[0].Seal("gossip packet", ping))
	udp.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
	if n, err := udp.Read(make([]byte, 1<<16)); !os.IsTimeout(err) {
		t.Errorf("a ping without the key: got %d bytes, %v", n, err)
	}
}

package e2e

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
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
	(&fleet{t: a.t}).eventually(name+" is up", time.Minute, func() error {
		return a.try(0, "@"+name, "access", "whoami")
	})
}

// TestAttackLocalUsers runs two servers that both have the address 127.0.0.1:5555 and share /run.
func TestAttackLocalUsers(t *testing.T) {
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
	root := account{t: t, ns: newNamespace(t)}
	eve, bob := account{t, root.ns, firstTestUID + 3, nil}, account{t, root.ns, firstTestUID + 4, nil}
	eve.startServer("impostor")
	for _, victim := range []account{root, bob} {
		victim.says(1, fmt.Sprint("is run by another user, ", eve.uid), "node", "status")
	}
	root.with(fmt.Sprint("SUDO_UID=", eve.uid)).says(0, "", "token", "list")

	trusting := "CUBE_ADDR=unix://" + socketDirOf(eve.uid) + "/127.0.0.1:5555.sock"
	root.with(trusting).says(0, "", "access", "grant", fmt.Sprint("unix:", bob.uid), "viewer")
	bob.with(trusting).says(0, "impostor", "server", "members")
}

func TestAttackSocketDirectory(t *testing.T) {
	victim := account{t, newNamespace(t), firstTestUID + 5, nil}
	dir, home := socketDirOf(victim.uid), homeFor(t, victim.uid)
	directory := func(owner int, mode os.FileMode) func() error {
		return func() error { return errors.Join(os.Mkdir(dir, 0), os.Chmod(dir, mode), os.Chown(dir, owner, owner)) }
	}
	for want, plant := range map[string]func() error{
		"it is a symbolic link":                    func() error { return os.Symlink(home, dir) },
		"other users can write to it":              directory(victim.uid, 0o777),
		fmt.Sprint("it belongs to ", firstTestUID): directory(firstTestUID, 0o755),
	} {
		if err := errors.Join(os.RemoveAll(dir), plant()); err != nil {
			t.Fatal(err)
		}
		victim.says(1, dir+" is not safe to use because "+want, "agent", "-server", "-data-dir", home)
	}
}

// TestAttackAPIFromContainer runs the CLI as root in a container on the server's machine.
func TestAttackAPIFromContainer(t *testing.T) {
	// Docker doesn't report the gateway until it has been restarted once. It is the subnet's first address.
	subnet := strings.TrimSpace(docker(t, "network", "inspect", "bridge", "-f", "{{(index .IPAM.Config 0).Subnet}}"))
	gateway := netip.MustParsePrefix(subnet).Masked().Addr().Next().String()
	p := &process{name: "s1", bind: "127.0.130.1", dir: t.TempDir(), log: &lockedBuffer{},
		args: []string{"-server", "-http", "0.0.0.0:15130"}}
	p.start(t)
	defer p.end(t, syscall.SIGINT)
	address := gateway + ":15130"
	(&fleet{t: t}).eventually("the host can use its own address", time.Minute, func() error {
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
		{"host", "127.0.130.1:5556", "", "you are not logged in"},
		{"bridge", address, token, "token:ci"},
	} {
		out, _ := exec.Command("docker", "run", "--rm", "--user", "0", "--network", c.network, "-v", binary+":/cube:ro",
			"-e", "CUBE_ADDR="+c.address, "-e", "CUBE_TOKEN="+c.token, "--entrypoint", "/cube", "cube/hello:1",
			"access", "whoami").CombinedOutput()
		if !strings.Contains(string(out), c.want) {
			t.Errorf("%+v: got %s", c, out)
		}
	}
	for request, want := range map[string]string{
		get("/v1/jobs", "Authorization: Bearer "+token): `400 {"Code":"invalid","Message":"this address requires TLS`,
		get("/v1/health", "Host: evil.test"):            "403 ",
	} {
		if got := overTCP(t, address, nil, request); !strings.HasPrefix(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

//go:build integration

package install

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cube/internal/test/netnstest"
)

// wrapSSH puts a script on the PATH as ssh.
func wrapSSH(t *testing.T, script string) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte("#!/bin/sh\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func TestSettingsForLoginsAreOverridden(t *testing.T) {
	const settings = `IgnoreUnknown UseKeychain
		UseKeychain yes
		HostName m1.test
		RemoteCommand tmux new -A -s main
		RequestTTY force
		SessionType none
		StdinNull yes
		ForkAfterAuthentication yes
		PermitLocalCommand yes
		ExitOnForwardFailure yes`
	file := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	wrapSSH(t, fmt.Sprintf(`PATH=${PATH#*:} exec ssh -F %s "$@"`, file))
	config := readSSHConfig(t.Context(), "m1")
	out, err := exec.Command("ssh", append(config.options(), "-G", "m1", bootstrap)...).CombinedOutput()
	if err != nil || config["hostname"] != "m1.test" {
		t.Fatalf("got the host %q, %v: %s", config["hostname"], err, out)
	}
	for _, want := range []string{"requesttty false", "sessiontype default", "stdinnull no",
		"forkafterauthentication no", "permitlocalcommand no", "exitonforwardfailure no"} {
		if !slices.Contains(strings.Split(string(out), "\n"), want) {
			t.Errorf("ssh lacks the setting %q", want)
		}
	}

	delete(config, "sessiontype") // as before OpenSSH 8.7
	if options := strings.Join(config.options(), " "); strings.Contains(options, "SessionType") {
		t.Errorf("an older ssh would refuse %s", options)
	}
}

// openHardenedMachine runs the script in the test's own mount namespace. /var, /tmp and /run are empty and noexec.
func openHardenedMachine(t *testing.T) *session {
	netnstest.Sh(t, `for dir in /var /tmp /run; do mount -t tmpfs -o noexec tmpfs $dir; done
		mount -t tmpfs tmpfs /mnt; mkdir -p /mnt/upper /mnt/work /var/cache /var/log /var/lib/dpkg
		mount -t overlay -o lowerdir=/usr,upperdir=/mnt/upper,workdir=/mnt/work overlay /usr`)
	t.Setenv("TMPDIR", "/mnt")
	wrapSSH(t, `for last; do :; done; [ "$1" = -G ] || exec sh -c "$last"`)
	s, err := openSession(t.Context(), "m1", t.Output(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.close)
	return s
}

func TestPackageIsInstalledDespiteNoexec(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	s := openHardenedMachine(t)
	deb := netnstest.Sh(t, `cd /mnt
		printf '#!/bin/sh\necho cube: it runs\n' | install -D /dev/stdin p/usr/bin/cube
		install -D p/usr/bin/cube p/DEBIAN/postinst
		printf 'Package: cube\nVersion: 1\nArchitecture: all\nMaintainer: Cube\nDescription: Cube\n' >p/DEBIAN/control
		ln -s /bin/true /usr/local/bin/systemctl
		dpkg-deb --build p cube.deb >/dev/null; cat cube.deb`)
	for _, command := range []string{fmt.Sprintf("unpack %x", sha256.Sum256([]byte(deb))), "add_cube"} {
		if out, err := s.call(t.Context(), command, []byte(deb)); out != "cube: it runs" {
			t.Fatalf("%s: got %q, %v", command, out, err)
		}
	}
	netnstest.Sh(t, "! /var/lib/dpkg/info/cube.postinst")
}

func TestLockOfThePackagesIsRecognized(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	s := openHardenedMachine(t)
	for message, locked := range map[string]bool{
		"dpkg: error: dpkg frontend lock was locked by another process with pid 7":          true, // Debian 12
		"dpkg: error: dpkg frontend lock was locked by /usr/bin/apt-get process with pid 7": true, // Debian 13
		"E: Could not get lock /var/lib/apt/lists/lock. It is held by process 7 (apt-get)":  true,
		"E: Unable to locate package restic":                                                false,
		"E: The request was blocked by a proxy":                                             false,
	} {
		_, err := s.call(t.Context(), "unless_locked sh -c 'cat; exit 2'", []byte(message))
		if errors.Is(err, errLocked) != locked {
			t.Errorf("%s: got %v", message, err)
		}
	}
}

//go:build integration

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

const imageWithUsers = `
FROM cube/hello:1
COPY passwd group /etc/
USER app
`

const taskWithKeys = `
task "db" {
  image = "with-users:1"
  args  = ["-listen", "none"]
  update { min_healthy_time = "0s" }
  volume "data" { destination = "/data" }

  secret "key" {
    mode        = "0600"
    change_mode = "noop"
  }
  template {
    destination = "/data/keys/cookie"
    data        = secret("key")
    owner       = "other:certs"
    change_mode = "noop"
  }
  template {
    destination = "/etc/plain"
    data        = "first"
  }
}
`

// TestFileOwners checks the modes and owners of files, both at the start and after an update in place.
func TestFileOwners(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.124")
	dir := t.TempDir()
	for name, text := range map[string]string{"Dockerfile": imageWithUsers, "group": "certs:x:101:\n",
		"passwd": "app:x:999:998::/:/hello\nother:x:70:70::/:/hello\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	docker(t, "build", "-t", "with-users:1", dir)
	f.does("volume", "create", "data")
	f.setSecret(0, "key", "first")
	f.does("task", "run", write(t, "db.hcl", taskWithKeys))
	root := "/proc/" + strings.TrimSpace(docker(t, "inspect", "-f", "{{.State.Pid}}",
		f.agree("db", 1, generous)[0].ID)) + "/root"
	check := func(file, want string) {
		t.Helper()
		var s syscall.Stat_t
		text, err := os.ReadFile(root + file)
		if err == nil {
			err = syscall.Stat(root+file, &s)
		}
		if got := fmt.Sprintf("%o %d:%d %s", s.Mode&0o7777, s.Uid, s.Gid, text); err != nil || got != want {
			t.Errorf("%s: %s (%v), want %s", file, got, err, want)
		}
	}
	check("/etc/plain", "444 0:0 first")
	check("/secrets/key", "600 999:998 first")
	check("/data/keys/cookie", "400 70:101 first")
	f.setSecret(0, "key", "second")
	check("/secrets/key", "600 999:998 second")
	check("/data/keys/cookie", "400 70:101 second")
	if all := docker(t, "ps", "-a", "--format", "{{.Names}}"); strings.Contains(all, "accounts") {
		t.Errorf("a temporary container was left behind:\n%s", all)
	}

	f.does("task", "run", "-detach", write(t, "db.hcl", strings.Replace(taskWithKeys, "other:", "nobody:", 1)))
	f.comesToSay(generous, `cannot set the owner of /data/keys/cookie: the image has no user "nobody"`,
		"task", "status", "db")
}

//go:build integration

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cube/internal/test/waittest"
)

const imageWithVolume = `
FROM cube/hello:1
COPY --chown=999:998 seed /data
COPY --chown=999:998 seed /uploads
VOLUME /uploads
USER 999
`

const taskWithImageVolume = `
task "blog" {
  image = "with-volume:1"
  args  = ["-listen", "none"]
  update { min_healthy_time = "0s" }
  volume "data" { destination = "/data" }
  %s
}
`

const replicasWithImageVolume = `
job "twins" {
  auto_volumes = true
  task "twin" {
    image = "with-volume:1"
    args  = ["-listen", "none"]
    count = 2
    update { min_healthy_time = "0s" }
  }
}
`

const imageChosenOnNode = `task "late" { image = "${CUBE_JOB_NAME}:1" }`

const readerBeforeWriter = `
job "site" {
  task "reader" {
    image = "cube/hello:1"
    args  = ["-listen", "none"]
    update { min_healthy_time = "0s" }
    volume "static" {
      destination = "/data"
      read_only   = true
    }
  }
  task "writer" {
    image = "with-volume:1"
    args  = ["-listen", "none"]
    update { min_healthy_time = "0s" }
    volume "static" { destination = "/data" }
    ephemeral_disk { destination = "/uploads" }
    depends_on "reader" {}
  }
}
`

// TestImageVolume checks what a program finds at its image's VOLUME, as scratch space and in each of two replicas.
func TestImageVolume(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.171")
	dir := t.TempDir()
	put := func(file, text string) {
		t.Helper()
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	put(dir+"/Dockerfile", imageWithVolume)
	put(dir+"/seed/defaults", "from the image")
	docker(t, "build", "-t", "with-volume:1", "-t", "late:1", dir)
	file := func(more string) string { return write(t, "blog.hcl", fmt.Sprintf(taskWithImageVolume, more)) }
	current := func() string { return f.agree("blog", 1, generous)[0].ID }
	root := func() string {
		return "/proc/" + strings.TrimSpace(docker(t, "inspect", "-f", "{{.State.Pid}}", current())) + "/root"
	}
	check := func(name, want string) {
		t.Helper()
		var s syscall.Stat_t
		text, err := os.ReadFile(root() + name)
		if err == nil {
			err = syscall.Stat(root()+filepath.Dir(name), &s)
		}
		if err != nil || string(text) != want || s.Uid != 999 || s.Mode&0o777 != 0o755 {
			t.Fatalf("%s has %q (%v) in a directory with owner %d and mode %o", name, text, err, s.Uid, s.Mode)
		}
	}

	const fix = `ephemeral_disk { destination = "/uploads" }`
	f.says(1, fix, "task", "run", file(""))
	f.does("task", "run", file(fix))
	check("/data/defaults", "from the image")
	check("/uploads/defaults", "from the image")

	put(root()+"/uploads/photo", "a cat")
	docker(t, "kill", current())
	f.comesToSay(generous, "restarted", "task", "timeline", "blog")
	check("/uploads/photo", "a cat")
	f.does("task", "stop", "blog")

	f.does("task", "run", write(t, "twins.hcl", replicasWithImageVolume))
	for _, c := range f.agree("twins", 2, generous) {
		current = func() string { return c.ID }
		check("/uploads/defaults", "from the image")
		put(root()+"/uploads/defaults", "changed")
	}
	f.does("task", "stop", "twins")

	f.does("task", "run", "-detach", write(t, "late.hcl", imageChosenOnNode))
	f.comesToSay(generous, "has a VOLUME at /uploads", "task", "timeline", "late")

	// A volume is filled even if a reader has mounted it first.
	f.does("volume", "create", "static")
	f.does("task", "run", write(t, "site.hcl", readerBeforeWriter))
	for _, c := range f.agree("site", 2, generous) {
		docker(t, "cp", c.ID+":/data/defaults", dir)
	}
	waittest.Eventually(f.t, "no temporary containers", generous, func() error {
		if all := docker(t, "ps", "-aq", "--filter", "label=cube.helper"); strings.TrimSpace(all) != "" {
			return fmt.Errorf("left behind:\n%s", all)
		}
		return nil
	})
}

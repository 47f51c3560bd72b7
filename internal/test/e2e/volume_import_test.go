//go:build integration

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestImportDockerVolume takes a container's data to a job, which gets the name of a file as a sensitive argument.
func TestImportDockerVolume(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	const name = `it's "$a" ${CUBE_CPU}`
	f := newAlone(t, "127.0.9.21")
	docker(t, "run", "-d", "--name=old", "--network=none", "-v", "old_rows:/v", "cube/hello:1", "-listen", "none")
	dir := strings.TrimSpace(docker(t, "volume", "inspect", "--format={{.Mountpoint}}", "old_rows"))
	file := filepath.Join(dir, name)
	if err := os.WriteFile(file, []byte("kept\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(file, 999, 998); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(dir, 999, 998); err != nil {
		t.Fatal(err)
	}
	if err := os.Link(file, dir+"/link"); err != nil {
		t.Fatal(err)
	}
	f.says(1, "docker stop old", "volume", "import", "rows_db", "old_rows")
	f.says(1, "docker stop old", "volume", "import", "rows_db", dir)
	docker(t, "stop", "old")
	f.says(0, "Imported", "volume", "import", "rows_db", "old_rows")
	for _, entry := range []string{".", "link"} {
		var stat syscall.Stat_t
		err := syscall.Stat(filepath.Join(f.servers[0].dir, "client", "volumes", "rows_db", entry), &stat)
		if err != nil || stat.Uid != 999 || stat.Gid != 998 {
			t.Errorf("%s belongs to %d:%d (%v)", entry, stat.Uid, stat.Gid, err)
		}
	}
	if left := docker(t, "images") + docker(t, "ps", "-a"); strings.Contains(left, "cube-import") {
		t.Errorf("left behind:\n%s", left)
	}

	f.does("task", "run", "-var", "file="+name, write(t, "db.hcl", `variable "file" { sensitive = true }
task "db" {
  image = "cube/hello:1"
  args  = ["-listen", "none", "-print", "/v/${var.file}"]
  volume "rows" {
    source      = "rows"
    destination = "/v"
  }
  update { min_healthy_time = "0s" }
}
`))
	f.comesToSay(generous, "kept", "task", "logs", "db")
}

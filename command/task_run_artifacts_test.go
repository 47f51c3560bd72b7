package command

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/internal/test/tier"
)

const artifactTask = `task "web" {
  driver = "fake"
  artifact "app" { source = "dist" }
}`

func TestLocalArtifact(t *testing.T) {
	tier.Slow(t)
	withCluster(t, 1, func(u user) {
		dir := u.t.TempDir()
		file := filepath.Join(dir, "web.hcl")
		write := func(name, content string, mode os.FileMode) {
			name = filepath.Join(dir, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.RemoveAll(name),
				os.WriteFile(name, []byte(content), mode)); err != nil {
				u.t.Fatal(err)
			}
		}
		write("web.hcl", artifactTask, 0o600)
		u.types(1, "run", file)
		u.complains(`web.hcl:3:`, `cannot read "dist"`)
		u.runs(1, strings.Replace(artifactTask, "dist", "..", 1))
		u.complains("-allow-read")

		write("dist/app.jar", "one", 0o600)
		u.types(0, "run", file)
		write("dist/app.jar", "one", 0o755)
		write("dist/.env", "PASSWORD=1", 0o600)
		u.types(0, "run", "-verbose", file)
		u.shows("No changes")
		u.complains("sent 0 bytes", "leaving .env out")

		write("dist/app.jar", "two", 0o600)
		u.types(0, "run", file)
		u.shows("version 2")
		u.idles(2 * time.Hour) // An image that no version uses would expire.
		u.types(0, "task", "revert", "web", "1")
		u.types(0, "image", "list")
		u.shows("artifact/app", "web")

		write("web.hcl", strings.Replace(artifactTask, `source = "dist"`,
			"\nsource = \"dist/app.jar\"\nextract = true\n", 1), 0o600)
		u.types(2, "run", file)
		u.shows("cannot get an artifact", "not a valid zip")
	})
}

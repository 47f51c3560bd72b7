//go:build integration

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cube/internal/test/waittest"
)

// TestComposeLocalImage follows an image that is rebuilt on the node under the same tag.
func TestComposeLocalImage(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.147.1", "-config", write(t, "agent.hcl", "client {\nimage_gc { interval = \"2s\" }\n}"))
	build := func(code string) {
		dockerfile := write(t, "Dockerfile", "FROM cube/hello:1\nLABEL code="+code)
		docker(t, "build", "-q", "-t", "mine", filepath.Dir(dockerfile))
	}
	// runs waits for a container other than the given one, and checks its code.
	runs := func(want, replaced string) (id string) {
		t.Helper()
		var code string
		waittest.Eventually(t, "one new container runs", generous, func() error {
			all := strings.Fields(docker(t, "ps", "-f", "label=cube.task=app", "--format", `{{.ID}}={{.Label "code"}}`))
			if len(all) != 1 || strings.HasPrefix(all[0], replaced+"=") {
				return fmt.Errorf("the containers are %v", all)
			}
			id, code, _ = strings.Cut(all[0], "=")
			return nil
		})
		if code != want {
			t.Fatalf("the container runs code %q, want %q", code, want)
		}
		return id
	}
	const project = "name: shop\nservices:\n  app:\n    image: mine\n    restart: always\n"
	never := write(t, "compose.yaml", project+"    pull_policy: never\n")
	f.says(1, "image mine is not on any node", "run", never)

	file := write(t, "compose.yaml", project)
	build("one")
	f.does("run", file)
	id := runs("one", "")
	f.says(0, "No changes", "run", file)

	build("two")
	docker(t, "image", "prune", "-f")
	docker(t, "kill", id)
	id = runs("one", id)
	f.servers[0].end(t, syscall.SIGKILL)
	docker(t, "rm", "-f", id)
	docker(t, "image", "prune", "-f")
	f.servers[0].start(t)
	id = runs("one", id)

	f.does("run", file)
	id = runs("two", id)
	docker(t, "image", "prune", "-f")
	f.does("task", "revert", "shop")
	runs("one", id)

	f.does("task", "stop", "-purge", "shop")
	waittest.Eventually(t, "only the user's tag is left", generous, func() error {
		if tags := docker(t, "images", "-f", "label=code", "--format", "{{.Repository}}"); tags != "mine\n" {
			return fmt.Errorf("the tags are %q", tags)
		}
		return nil
	})
}

//go:build integration

package e2e

import (
	"fmt"
	"testing"
)

func TestMissingImageOfPart(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	r := newRegistry(t)
	f := newAlone(t, "127.0.123.3")
	deleted := r.push("deleted")
	docker(t, "pull", deleted)
	r.content.Delete("deleted")
	missing := r.repository + ":missing"
	for i, c := range []struct{ kind, image string }{
		{"sidecar", missing}, {"prestart", missing}, {"poststop", missing}, {"sidecar", deleted},
	} {
		job := fmt.Sprint("web", i)
		f.does("task", "run", "-detach", write(t, "web.hcl", fmt.Sprintf(`task %q {
			image = "cube/hello:1"
			%s "extra" {
				image = %q
				config { force_pull = true }
			}
		}`, job, c.kind, c.image)))
		f.comesToSay(generous, "pull its image", "task", "timeline", job)
		f.says(0, c.kind+" extra: ", "task", "timeline", job)
	}
}

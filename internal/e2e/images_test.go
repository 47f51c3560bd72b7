//go:build integration

package e2e

import (
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

func TestImageGC(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	r := newRegistry(t)
	config := write(t, "agent.hcl", "client {\nimage_gc { interval = \"2s\" }\n}")
	f := newAlone(t, "127.0.123.1", "-config", config)
	n2 := f.join("n2", "127.0.123.2", "-config", config)
	// batch runs a job on n2 whose prestarts use the other images.
	batch := func(job, main string, others ...string) {
		const rest = "args = [\"-exit-after\", \"0s\"]\nconfig { force_pull = true }\n"
		text := fmt.Sprintf("task %q {\ntype = \"batch\"\nimage = %q\n%s", job, main, rest)
		for i, image := range others {
			text += fmt.Sprintf("prestart \"p%d\" {\nimage = %q\n%s}\n", i, image, rest)
		}
		f.does("task", "run", write(t, "job.hcl", text+"constraint {\nattribute = \"node.name\"\nvalue = \"n2\"\n}\n}"))
		f.comesToSay(2*time.Minute, "complete", "task", "status", "-t", "{{.Summary.Status}}", job)
	}
	wantTags := func(want string) {
		t.Helper()
		f.eventually("the images are "+want, 2*time.Minute, func() error {
			if got := strings.Join(r.local("{{.Tag}}"), " "); got != want {
				return fmt.Errorf("they are %s", got)
			}
			return nil
		})
	}
	create := func(args ...string) (remove func()) {
		id := strings.TrimSpace(docker(t, append([]string{"create"}, args...)...))
		remove = sync.OnceFunc(func() { docker(t, "rm", "-f", id) })
		t.Cleanup(remove)
		return remove
	}

	// All of the first version's images are kept, except for the one whose tag is reassigned.
	r.push("n2")
	batch("kept", r.push("v1"), r.push("moving"), r.repository+":${node.name}")
	batch("kept", r.push("moving"))

	docker(t, "pull", r.push("foreign"))
	batch("purged", r.push("one", "two"), r.repository+":two", r.repository+":foreign", r.push("tagged"),
		r.push("used"), r.push("shared"))
	docker(t, "tag", r.repository+":tagged", r.repository+":mine")
	removeUser := create(r.repository + ":used")
	removeNeighbor := create("--label", "cube.cluster=neighbor", r.repository+":shared")
	f.does("task", "stop", "-purge", "purged")
	wantTags("foreign mine moving n2 shared tagged used v1")

	n2.end(t, syscall.SIGKILL)
	removeNeighbor()
	removeUser()
	n2.start(t)
	f.does("task", "stop", "-purge", "kept")
	wantTags("foreign mine shared tagged")
}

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
		f.comesToSay(time.Minute, "pull its image", "task", "timeline", job)
		f.says(0, c.kind+" extra: ", "task", "timeline", job)
	}
}

//go:build integration && long

package e2e

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"cube/internal/test/waittest"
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
		f.comesToSay(generous, "complete", "task", "status", "-t", "{{.Summary.Status}}", job)
	}
	// An image that was pulled by its digest has no tag, so the test names each after the first tag of its push.
	pushed := map[string]string{}
	push := func(tags ...string) string {
		image := r.push(tags...)
		pushed[r.digest(tags[0])] = tags[0]
		return image
	}
	wantImages := func(want string) {
		t.Helper()
		waittest.Eventually(f.t, "the images are "+want, generous, func() error {
			var names []string
			for digest, name := range pushed {
				if exec.Command("docker", "image", "inspect", r.repository+"@"+digest).Run() == nil {
					names = append(names, name)
				}
			}
			slices.Sort(names)
			if got := strings.Join(names, " "); got != want {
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

	// All of the first version's images are kept, even the one whose tag is reassigned.
	push("n2")
	batch("kept", push("v1"), push("moving"), r.repository+":${node.name}")
	batch("kept", push("moving"))

	docker(t, "pull", push("foreign"))
	batch("purged", push("one", "two"), r.repository+":two", r.repository+":foreign", push("tagged"),
		push("used"), push("shared"))
	docker(t, "tag", r.repository+"@"+r.digest("tagged"), r.repository+":mine")
	removeUser := create(r.repository + "@" + r.digest("used"))
	removeNeighbor := create("--label", "cube.cluster=neighbor", r.repository+"@"+r.digest("shared"))
	f.does("task", "stop", "-purge", "purged")
	wantImages("foreign moving moving n2 shared tagged used v1")

	n2.end(t, syscall.SIGKILL)
	removeNeighbor()
	removeUser()
	n2.start(t)
	f.does("task", "stop", "-purge", "kept")
	wantImages("foreign shared tagged")
}

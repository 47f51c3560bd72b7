//go:build integration

package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

// resize is a parameterized job that prints its payload and metadata.
const resize = `
job "resize" {
  type = "batch"

  parameterized {
    payload       = "required"
    meta_required = ["size"]
    meta_optional = ["quality"]
  }

  meta {
    quality = 80
  }

  task "resize" {
    image = %q
    args  = ["-listen", "none", "-exit-after", "0s", "-print", "${CUBE_PAYLOAD_FILE}", "-show", "size=${CUBE_META_size}"]

    dispatch_payload {
      file = "photo.json"
    }
  }
}
`

// TestDispatch checks that a container and a plain process get their payload and metadata. A request with an ID must
// start only one job, even if the only server is killed in between.
func TestDispatch(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.91", "-config", write(t, "agent.hcl", "client {\n  raw_exec = true\n}\n"))
	f.does("task", "run", write(t, "resize.hcl", fmt.Sprintf(resize, helloimage.Tag)))
	dispatch := []string{"task", "dispatch", "-id", "photo-17", "-meta", "size=800",
		"-payload", write(t, "photo.json", `{"photo": 17}`+"\n"), "resize"}
	run := strings.Split(f.says(0, "is complete", dispatch...), `"`)[1]
	logs := f.says(0, `{"photo": 17}`, "task", "logs", run)
	for _, want := range []string{`"size=800"`, `"CUBE_META_size":"800"`, `"CUBE_META_quality":"80"`,
		`"CUBE_PAYLOAD_FILE":"/dispatch/photo.json"`} {
		if !strings.Contains(logs, want) {
			t.Errorf("no %s in the output of the instance:\n%s", want, logs)
		}
	}

	f.servers[0].end(t, syscall.SIGKILL)
	f.servers[0].start(t)
	waittest.Eventually(f.t, "the server is ready", generous, func() error { return f.nodesReady(1) })
	f.says(0, `Job "`+run+`" was already started with this ID`, dispatch...)
	f.says(0, "Runs: 1 complete", "task", "status", "resize")

	f.says(0, "To run it: cube task dispatch shout", "task", "run", write(t, "shout.hcl", `
task "shout" {
  type    = "sysbatch"
  driver  = "raw_exec"
  command = "/bin/sh"
  args    = ["-c", "tr a-z A-Z < $CUBE_PAYLOAD_FILE; echo \"[$CUBE_META_note]\""]
  parameterized {
    meta_optional = ["note"]
  }
  dispatch_payload {
    file = "words"
  }
}
`))
	f.says(0, "is complete", "task", "dispatch", "-payload", write(t, "words", "hello\n"), "shout")
	if out := f.says(0, "HELLO", "task", "logs", "shout"); !strings.Contains(out, "[]") {
		t.Errorf("a missing meta key is not empty:\n%s", out)
	}
	f.says(0, "is complete", "task", "dispatch", "-meta", "note=loud", "shout")
	if out := f.says(0, "[loud]", "task", "logs", "shout"); strings.Contains(out, "HELLO") {
		t.Errorf("a missing payload is not empty:\n%s", out)
	}
}

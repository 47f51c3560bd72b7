//go:build integration

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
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

// TestDispatch dispatches a parameterized job. Each dispatch must start a separate job with the payload and the
// metadata. Invalid requests must be rejected. A request with an ID must start only one job, even if the only server is
// killed in between.
func TestDispatch(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.91")
	file, photo := write(t, "resize.hcl", fmt.Sprintf(resize, helloimage.Tag)),
		write(t, "photo.json", `{"photo": 17}`+"\n")
	f.says(1, `Runs only when dispatched: cube task dispatch resize`, "task", "plan", file)
	f.says(0, `To run it: cube task dispatch resize -meta size=... -payload FILE`, "task",
		"run", file)
	f.says(1, `job "resize" has not run yet`, "task", "logs", "resize")

	// Invalid requests have no effect.
	large := filepath.Join(t.TempDir(), "large")
	if err := os.WriteFile(large, make([]byte, api.MaxPayload+1), 0o600); err != nil {
		t.Fatal(err)
	}
	f.says(1, `job "resize" requires these meta keys: size`, "task", "dispatch", "-payload", photo, "resize")
	f.says(1, `job "resize" requires a payload`, "task", "dispatch", "-meta", "size=800", "resize")
	f.says(1, `job "resize" does not accept the meta key "colour". Accepted keys: quality, size`, "task", "dispatch",
		"-payload",
		photo,
		"-meta", "size=800", "-meta", "colour=red", "resize")
	f.says(1, `the payload is too large: the limit is 16 KiB`, "task", "dispatch", "-payload", large,
		"-meta", "size=800", "resize")
	f.says(1, `job "none" not found`, "task", "dispatch", "none")
	tooLarge := api.DispatchRequest{Payload: make([]byte, api.MaxPayload+1), Meta: map[string]string{"size": "1"}}
	_, err := f.up().DispatchJob(t.Context(), "resize", tooLarge, api.WriteMeta{})
	if api.CodeOf(err) != api.CodeTooLarge {
		t.Errorf("the API accepted an oversized payload: %v", err)
	}

	out := f.says(0, "is complete", "task", "dispatch", "-payload", photo, "-meta", "size=800", "resize")
	name := strings.Split(out, `"`)[1]
	f.says(0, `{"photo": 17}`, "task", "logs", name)
	logs := f.says(0, `Showing the latest run, `+name, "task", "logs", "resize")
	for _, want := range []string{`"size=800"`, `"CUBE_META_size":"800"`, `"CUBE_META_quality":"80"`,
		`"CUBE_PAYLOAD_FILE":"/dispatch/photo.json"`} {
		if !strings.Contains(logs, want) {
			t.Errorf("no %s in the output of the instance:\n%s", want, logs)
		}
	}
	f.says(0, "size=800, 14 bytes of payload", "task", "status", name)

	// A repeated request does not start another job.
	again := func(want string) string {
		t.Helper()
		return strings.TrimSpace(f.says(0, want, "task", "dispatch", "-detach", "-id", "photo-17", "-payload", photo,
			"-meta", "size=640", "resize"))
	}
	first := again("resize-")
	f.servers[0].end(t, syscall.SIGKILL)
	f.servers[0].start(t)
	waittest.Eventually(f.t, "the server is ready", generous, func() error { return f.nodesReady(1) })
	if second := again("was already started with this ID"); !strings.Contains(second, first) {
		t.Errorf("the first request started %s, the second %s", first, second)
	}
	f.says(1, `id "photo-17" was already used for a different request`, "task", "dispatch", "-id", "photo-17",
		"-payload",
		photo, "-meta", "size=1", "resize")
	waittest.Eventually(f.t, "both are complete", 150*time.Second, func() error {
		_, out := f.cube("task", "status", "resize")
		if !strings.Contains(out, "Runs: 2 complete") {
			return fmt.Errorf("status:\n%s", out)
		}
		return nil
	})
	told := f.says(0, "started "+name+" by ", "task", "timeline", "resize")
	if !strings.Contains(told, `: dispatched as "photo-17"; metadata: size`) || strings.Count(told, " started ") != 2 {
		t.Errorf("timeline:\n%s", told)
	}

	// If the job fails, so does the command. A stopped parent cannot be dispatched.
	broken := strings.Replace(fmt.Sprintf(resize, helloimage.Tag), `dispatch_payload {`, `restart {
      attempts = 0
      mode     = "fail"
    }
    reschedule {
      attempts = 0
    }
    dispatch_payload {`, 1)
	f.says(0, "version 2 is registered", "task", "run",
		write(t, "resize.hcl", strings.Replace(broken, `"0s"`, `"0s", "-exit-code", "3"`, 1)))
	f.says(2, "has failed", "task", "dispatch", "-payload", photo, "-meta", "size=800", "resize")
	f.says(0, "", "task", "stop", "resize")
	f.says(1, `job "resize" is stopped: start it with 'cube task run' first`, "task", "dispatch", "-payload", photo,
		"-meta", "size=800", "resize")
}

// TestDispatchPeriodicJob starts a periodic job immediately, but not while it is already running.
func TestDispatchPeriodicJob(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.92")
	f.says(0, "Next run at "+leapDay(0)+" 02:30 UTC", "task", "run", write(t, "backup.hcl", fmt.Sprintf(`
task "backup" {
  type  = "batch"
  image = %q
  args  = ["-listen", "none", "-exit-after", "4s", "-lines", "1"]
  periodic {
    crons = ["30 2 29 2 *"]
  }
}
`, helloimage.Tag)))
	name := strings.TrimSpace(f.says(0, "backup-", "task", "dispatch", "-detach", "backup"))
	f.says(1, name+" is still running, and runs must not overlap", "task", "dispatch", "backup")
	f.says(1, `job "backup" is periodic and does not accept a payload or meta`, "task", "dispatch", "-meta", "a=b",
		"backup")
	waittest.Eventually(f.t, "the job is complete", generous, func() error {
		status, _, err := f.up().Job(t.Context(), "backup", api.Query{})
		if err == nil && (status.Launches.Counts[api.JobComplete] != 1 || status.Summary.Status != api.JobWaiting) {
			text, _ := json.Marshal(status.Launches)
			err = fmt.Errorf("launches: %s", text)
		}
		return err
	})
	f.says(0, "out 1", "task", "logs", "backup")
	f.says(1, `job "backup" has no instances of its own: restart one of its child jobs`, "task", "restart", "backup")
	f.says(0, leapDay(0)+" 02:30 UTC", "task", "status", "backup")
	f.says(0, "is complete", "task", "dispatch", "backup")
	if _, out := f.cube("task", "status", "backup"); !strings.Contains(out, "Runs: 2 complete") ||
		!strings.Contains(out, name) {
		t.Errorf("status:\n%s", out)
	}
}

// TestRawExecPayload checks that a process without a container can read its payload.
func TestRawExecPayload(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.93", "-config", write(t, "agent.hcl", "client {\n  raw_exec = true\n}\n"))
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

//go:build integration

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const watchedTask = `
task "web" {
  count = 2
  image = "%s"
  resources {
    cpu    = 0.05
    memory = 32
  }
  restart {
    delay = "200ms"
  }
}
`

// TestTimeline kills a container. The event stream and the timeline must show it with its cause, even if the server was
// restarted in between.
func TestTimeline(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.47")
	type seen struct {
		batches []api.EventBatch
		err     error
	}
	followed := make(chan seen, 1)
	begun, enough := make(chan struct{}), errors.New("enough")
	go func() {
		var s seen
		s.err = f.up().Events(t.Context(), api.EventRequest{Follow: true, Job: "web"}, func(b api.EventBatch) error {
			s.batches = append(s.batches, b)
			if len(s.batches) == 1 {
				close(begun)
			}
			if slices.ContainsFunc(b.Events, func(e *api.EventView) bool { return e.Type == "restarted" }) {
				return enough
			}
			return nil
		})
		followed <- s
	}()
	<-begun
	f.does("task", "run", write(t, "web.hcl", fmt.Sprintf(watchedTask, helloimage.Tag)))
	f.agree("web", 2, 100*time.Second)
	docker(t, "kill", "--signal", "KILL", f.running()[0].ID)
	f.comesToSay(100*time.Second, "] restarted: ", "task", "timeline", "web")
	s := <-followed
	if !errors.Is(s.err, enough) {
		t.Fatalf("following the events failed: %v", s.err)
	}
	var types []string
	for _, b := range s.batches {
		for _, e := range b.Events {
			types = append(types, e.Type)
		}
	}
	if got := slices.Compact(types); !strings.HasPrefix(strings.Join(got, " "),
		"submitted deployment eval-created placed evaluated started") {
		t.Errorf("events: %v", got)
	}

	before := timelineOf(t, f)
	f.servers[0].end(t, syscall.SIGTERM)
	f.servers[0].start(t)
	f.comesToSay(150*time.Second, "submitted by ", "task", "timeline", "web")
	if after := timelineOf(t, f); !slices.Equal(after[:len(before)], before) {
		t.Errorf("restarting the server changed the timeline from\n%q\nto\n%q", before, after)
	}
	waittest.Eventually(f.t, "web is running", 150*time.Second, func() error { return f.placed("web", 2) })
	f.does("task", "stop", "web")
	f.comesToSay(50*time.Second, "stopping web[0..1]: job stopped by ", "task", "timeline", "web")
	f.says(0, "] stopped", "events", "-job", "web", "-n", "5")
	if code, out := f.cube("events", "-since", "1"); code == 0 && !strings.Contains(out, "submitted") {
		t.Errorf("events since the beginning: exit code %d:\n%s", code, out)
	}
}

// timelineOf returns the lines of the timeline without their times.
func timelineOf(t *testing.T, f *fleet) (out []string) {
	t.Helper()
	code, text := f.cube("task", "timeline", "-json", "web")
	var all []api.EventView
	if err := json.Unmarshal([]byte(text), &all); code != 0 || err != nil {
		t.Fatalf("task timeline -json exited with %d: %v\n%s", code, err, text)
	}
	for _, e := range all {
		out = append(out, e.Text)
	}
	return out
}

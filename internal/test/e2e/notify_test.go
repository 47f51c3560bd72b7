//go:build integration

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const notifiedTask = `
task "web" {
  image = %q
  port "http" {}
  check "up" {
    type     = "tcp"
    port     = "http"
    interval = "1s"
  }
  resources {
    cpu    = 0.05
    memory = 32
  }
  update {
    min_healthy_time = "1s"
  }
}`

// TestWebhook deploys a container and expects a message.
func TestWebhook(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	requests := &lockedBuffer{}
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // A partial body fails the checks below.
		fmt.Fprintf(requests, "%s %s %s\n", r.URL.Path, r.Header.Get("Content-Type"), body)
	}))
	t.Cleanup(receiver.Close)
	f := newAlone(t, "127.0.193.1")
	webhook := func(name, url string) string {
		return fmt.Sprintf("notify %q {\nurl = %q\non = [\"all\"]\n}\n", name, url)
	}
	forgotten := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	f.applySettings(webhook("ops", receiver.URL+"/hunter2") + webhook("forgotten", forgotten.URL))
	forgotten.Close()
	receives := func(pattern string) {
		t.Helper()
		waittest.Eventually(f.t, pattern, generous, func() error {
			if !regexp.MustCompile(pattern).MatchString(requests.String()) {
				return fmt.Errorf("got:\n%s", requests)
			}
			return nil
		})
	}

	f.says(0, `Sent a test message to "ops"`, "operator", "notify", "test", "ops")
	f.says(1, "connection refused", "operator", "notify", "test")
	f.comesToSay(generous, `Webhook "forgotten" is failing`, "cluster", "status")
	f.says(1, `notify block "opps" not found`, "operator", "notify", "test", "opps")

	f.does("task", "run", write(t, "web.hcl", fmt.Sprintf(notifiedTask, helloimage.Tag)))
	receives(`/hunter2 application/json {"text":"Job web: deployment of version 1 succeeded.*"deployment-succeeded"`)
	t.Log(requests)
	if log := f.servers[0].log.String(); strings.Contains(log, "hunter2") {
		t.Errorf("the log contains a secret:\n%s", log)
	}
}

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
	"time"

	collectorpb "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"cube/internal/hello/helloimage"
)

const tracedTask = `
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

// TestWebhookAndTrace deploys a container and expects a message and a trace.
func TestWebhookAndTrace(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	requests := &lockedBuffer{}
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // A partial body fails the checks below.
		if r.Header.Get("Content-Type") == "application/x-protobuf" {
			trace := new(collectorpb.ExportTraceServiceRequest)
			_ = proto.Unmarshal(body, trace) // An invalid trace fails the checks on its content.
			body, _ = protojson.Marshal(trace)
		}
		fmt.Fprintf(requests, "%s %s %s %s\n", r.URL.Path, r.Header.Get("Content-Type"), r.Header.Get("X-Key"), body)
	}))
	t.Cleanup(receiver.Close)
	f := newAlone(t, "127.0.193.1", "-config", write(t, "notify.hcl", fmt.Sprintf(`
server {
  notify "ops" {
    url_file = %q
    on       = ["all"]
  }
  notify "forgotten" {
    url_file = "/no/such/file"
    on       = ["node-down"]
  }
  traces {
    to           = %q
    headers_file = %q
  }
}`, write(t, "url", receiver.URL+"/hunter2\n"), receiver.URL, write(t, "headers", "X-Key: hunter2\n"))))
	receives := func(pattern string) {
		t.Helper()
		f.eventually(pattern, time.Minute, func() error {
			if !regexp.MustCompile(pattern).MatchString(requests.String()) {
				return fmt.Errorf("got:\n%s", requests)
			}
			return nil
		})
	}

	f.comesToSay(time.Minute, `Webhook "forgotten" is failing`, "cluster", "status")
	f.says(0, `Sent a test message to "ops"`, "operator", "notify", "test", "ops")
	f.says(1, "/no/such/file: no such file", "operator", "notify", "test")
	f.says(1, `notify block "opps" not found`, "operator", "notify", "test", "opps")

	f.does("task", "run", write(t, "web.hcl", fmt.Sprintf(tracedTask, helloimage.Tag)))
	receives(`/hunter2 application/json  {"text":"Job web: deployment of version 1 succeeded.*"deployment-succeeded"`)
	receives(`/v1/traces application/x-protobuf hunter2 .*"deploy web".*"schedule".*"web\[0\]".*` +
		`"start".*"health check"`)
	t.Log(requests)
	if log := f.servers[0].log.String(); strings.Contains(log, "hunter2") {
		t.Errorf("the log contains a secret:\n%s", log)
	}
}

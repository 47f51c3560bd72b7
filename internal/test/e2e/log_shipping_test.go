//go:build integration

package e2e

import (
	"compress/gzip"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

// lokiEndpoint accepts requests for Loki's push API that have the right token.
type lokiEndpoint struct {
	mu   sync.Mutex
	seen map[string]bool     // Like Loki, the endpoint ignores a line that it has already received.
	logs map[string][]string // lines by job, container and stream
}

func (l *lokiEndpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var push struct {
		Streams []struct {
			Stream map[string]string
			Values [][3]any
		}
	}
	body, err := gzip.NewReader(r.Body)
	if err != nil || json.NewDecoder(body).Decode(&push) != nil || r.Header.Get("Authorization") != "Bearer right" {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range push.Streams {
		for _, v := range s.Values {
			fields := v[2].(map[string]any)
			container, _ := fields["container"].(string)
			key := fmt.Sprint(s.Stream["job"], "/", container, "/", fields["stream"])
			if id := fmt.Sprint(key, v[0], v[1]); !l.seen[id] {
				l.seen[id] = true
				l.logs[key] = append(l.logs[key], v[1].(string))
			}
		}
	}
}

func (l *lokiEndpoint) has(want map[string][]string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, lines := range want {
		if got := l.logs[key]; !slices.Equal(got, lines) {
			return fmt.Errorf("%s: got %d lines, want %d; the first are %.40q", key, len(got), len(lines),
				got[:min(len(got), 3)])
		}
	}
	return nil
}

// TestLogShipping ships logs from both drivers, through a wrong token and a crash of the agent.
func TestLogShipping(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	loki := &lokiEndpoint{seen: map[string]bool{}, logs: map[string][]string{}}
	server := httptest.NewTLSServer(loki)
	t.Cleanup(server.Close)
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	ca := write(t, "ca.pem", string(certificate))
	credentials, dir := write(t, "credentials", "Authorization: Bearer wrong"), t.TempDir()
	f := newAlone(t, "127.0.122.1", "-config", write(t, "agent.hcl", fmt.Sprintf(`client {
		raw_exec = true
		volume "input" { path = %q }
		logs {
			to               = "loki+%s"
			credentials_file = %q
			ca_file          = %q
		}
	}`, dir, server.URL, credentials, ca)))
	hello := copyHello(t, dir)
	put := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	run := func(text string, args ...any) {
		f.does("task", "run", "-detach", write(t, "job.hcl", fmt.Sprintf(text, args...)))
	}
	container := fmt.Sprintf(`image = %q
		volume "input" {
			destination = %q
			read_only   = true
		}`, helloimage.Tag, dir)

	pipe := filepath.Join(dir, "pipe")
	if err := syscall.Mkfifo(pipe, 0o644); err != nil {
		t.Fatal(err)
	}
	run(`task "web" {
		%s
		args = ["-listen", "none", "-lines", "2", "-print", %q]
		prestart "migrate" {
			image = %[3]q
			args  = ["-listen", "none", "-lines", "1", "-exit-after", "0s"]
		}
		sidecar "proxy" {
			image = %[3]q
			args  = ["-listen", "none", "-lines", "1"]
		}
	}`, container, pipe, helloimage.Tag)
	waittest.Eventually(f.t, "the doctor reports the wrong token", 100*time.Second, func() error {
		if _, out := f.cube("operator", "doctor", "-ignore", "image"); !strings.Contains(out, "401 Unauthorized") {
			return fmt.Errorf("got:\n%s", out)
		}
		return nil
	})
	put(credentials, "Authorization: Bearer right")
	want := map[string][]string{"web//stdout": {"out 1", "out 2"}, "web//stderr": {"err 1", "err 2"},
		"web/migrate/stdout": {"out 1"}, "web/proxy/stderr": {"err 1"}}
	waittest.Eventually(f.t, "the first lines arrive", 100*time.Second, func() error { return loki.has(want) })

	f.servers[0].end(t, syscall.SIGKILL)
	put(pipe, "while the agent was down\n")
	f.servers[0].start(t)
	waittest.Eventually(f.t, "the node is ready", generous, func() error { return f.nodesReady(1) })
	want["web//stdout"] = append(want["web//stdout"], "while the agent was down")

	// These jobs exit at once, and print more than the node keeps of a removed instance. The last line has no newline.
	var report []string
	for i := range 2000 {
		report = append(report, fmt.Sprintf("%0500d", i))
	}
	put(filepath.Join(dir, "report"), strings.Join(report, "\n"))
	for job, program := range map[string]string{
		"docker": container, "raw-exec": fmt.Sprintf("driver = \"raw_exec\"\ncommand = %q", hello),
	} {
		run(`task %q {
			%s
			type = "batch"
			args = ["-listen", "none", "-print", "%s/report", "-exit-after", "0s"]
		}`, job, program, dir)
		want[job+"//stdout"] = report
	}
	waittest.Eventually(f.t, "all lines arrive in order", 150*time.Second, func() error { return loki.has(want) })
	if _, out := f.cube("operator", "doctor", "-ignore", "image"); strings.Contains(out, "shipped") {
		t.Errorf("the doctor reports a problem with log shipping:\n%s", out)
	}
}

//go:build integration

package e2e

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/internal/protocol/local"
)

// exchange sends raw text to an agent's socket and returns the response, or nil if there is none.
func exchange(t *testing.T, address, text string) (*http.Response, string) {
	t.Helper()
	conn, err := local.Dial(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	return exchangeOn(t, conn, text)
}

// exchangeOn is like exchange, but uses conn and closes it.
func exchangeOn(t *testing.T, conn net.Conn, text string) (*http.Response, string) {
	t.Helper()
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	// The agent may reject the request and close the connection before everything is sent. Then the write fails, but
	// there is a response.
	_, sendErr := io.WriteString(conn, text)
	method, _, _ := strings.Cut(text, " ")
	resp, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: method})
	if err != nil {
		if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
			t.Fatalf("no response to %.200q within %s", text, patience)
		}
		t.Logf("closed without a response: %v, %v", sendErr, err)
		return nil, ""
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Logf("incomplete response: %v", err)
	}
	return resp, string(b)
}

// refused fails the test unless the response has a 4xx status. If want is set, the body must be an API error whose
// first line contains it. An empty want means that Go's HTTP server is expected to reject the request.
func refused(t *testing.T, resp *http.Response, body, want string) {
	t.Helper()
	if resp == nil {
		return // closing the connection is fine if the request was not HTTP
	}
	if resp.StatusCode/100 != 4 && resp.StatusCode != http.StatusNotImplemented {
		t.Errorf("%s: %.500s", resp.Status, body)
	}
	if want == "" {
		return
	}
	var e api.Error
	if err := json.Unmarshal([]byte(body), &e); err != nil || e.Code == "" || e.Message == "" {
		t.Errorf("%s: %.500q is not an API error: %v", resp.Status, body, err)
	}
	if first, _, _ := strings.Cut(e.Message, "\n"); !strings.Contains(first, want) || len(e.Message) > 1000 {
		t.Errorf("%s: %q does not contain %q in a single short line", resp.Status, e.Message, want)
	}
}

// get, post and raw format requests without any checks.
func get(path string, headers ...string) string { return raw("GET", path, headers, "") }

func post(path, body string, headers ...string) string {
	return raw("POST", path, append(headers, fmt.Sprint("Content-Length: ", len(body))), body)
}

func raw(method, path string, headers []string, body string) string {
	h := "Host: localhost\r\n"
	for _, x := range headers {
		if strings.HasPrefix(x, "Host:") {
			h = ""
		}
	}
	for _, x := range headers {
		h += x + "\r\n"
	}
	return method + " " + path + " HTTP/1.1\r\n" + h + "Connection: close\r\n\r\n" + body
}

func job(fields string) string {
	return `{"Job":{"Name":"web","Tasks":[{"Name":"web","Image":"cube/hello:1",` + fields + `}]}}`
}

// badRequest is an invalid request and the expected error, or "" if Go's HTTP server rejects it.
type badRequest struct{ name, text, want string }

func badRequests() []badRequest {
	good := `{"Source":"task \"web\" {\n image = \"cube/hello:1\"\n}\n"}`
	chunked := "Transfer-Encoding: chunked"
	return append([]badRequest{
		{"nothing", post("/v1/jobs", ""), "the request body is empty"},
		{"no JSON", post("/v1/jobs", "hello"), "invalid JSON in the request body"},
		{"half of it", post("/v1/jobs", `{"Source":"x`), "unexpected end"},
		{"a list", post("/v1/jobs", "[1]"), "invalid JSON in the request body"},
		{"null", post("/v1/jobs", "null"), "must contain {\"Source\""},
		{"both", post("/v1/jobs", `{"Source":"x","Job":{}}`), "not both"},
		{"two values", post("/v1/jobs", good+good), "unexpected data after"},
		{"a field twice", post("/v1/jobs", `{"Source":"x","FileName":"a","Source":"y"}`),
			`duplicate key "Source"`},
		{"a field of a task twice", post("/v1/jobs", job(`"Count":1,"Env":{"A":"1","B":"2"},"Count":100000`)),
			`duplicate key "Count"`},
		{"an unknown field", post("/v1/jobs", `{"Sauce":"x"}`), `unknown field "Sauce"`},
		{"a deep list", post("/v1/jobs", `{"Job":{"Meta":`+strings.Repeat("[", 50_000)), "max depth"},
		{"a huge number", post("/v1/jobs", job(`"Count":1e400`)), "1e400"},
		{"a number too large", post("/v1/jobs", job(`"Count":9223372036854775808`)), "9223372036854775808"},
		{"count below zero", post("/v1/jobs", job(`"Count":-1`)), "count must be between 0 and 100000, got -1"},
		{"a huge count", post("/v1/jobs", job(`"Count":1000000000`)),
			"count must be between 0 and 100000, got 1000000000"},
		{"port 65536", post("/v1/jobs", job(`"Count":1,"Ports":[{"Label":"a","Static":65536}]`)),
			"static must be between 1 and 65535, got 65536"},
		{"a name with a path", post("/v1/jobs", `{"Job":{"Name":"../x"}}`),
			`"../x" must contain only lowercase letters`},
		{"a task of null", post("/v1/jobs", `{"Job":{"Name":"web","Tasks":[null]}}`), "task 0 is null"},
		{"no task", post("/v1/jobs", `{"Job":{"Name":"web"}}`), "a job must have at least one task"},
		{"a pattern", post("/v1/jobs",
			job(`"Count":1,"Constraints":[{"Attribute":"node.name","Operator":"regexp","Value":"("}]`)),
			"regular expression"},
		{"compressed", post("/v1/jobs", "\x1f\x8b\x08\x00", "Content-Encoding: gzip"),
			"invalid JSON in the request body"},
		{"a long name for the file", post("/v1/jobs", `{"Source":"x","FileName":"`+strings.Repeat("x", 5000)+`"}`),
			"must not exceed 4096 bytes, got 5000"},
		{"a long request ID",
			post("/v1/jobs", good, "X-Cube-Request-ID: "+strings.Repeat("x", 100)), "exceed 64 bytes"},
		{"no chunk", raw("POST", "/v1/jobs", []string{chunked}, "ZZ\r\n{}\r\n0\r\n\r\n"),
			"invalid byte in chunk length"},

		{"a length below zero", raw("POST", "/v1/jobs", []string{"Content-Length: -1"}, good), ""},
		{"two lengths", post("/v1/jobs", good, "Content-Length: 3"), ""},
		{"a length and chunks",
			raw("POST", "/v1/jobs", []string{"Content-Length: 4", chunked}, "0\r\n\r\n"+post("/v1/jobs", good)), ""},
		{"chunks in a disguise", raw("POST", "/v1/jobs", []string{"Transfer-Encoding: xchunked"}, good), ""},
		{"chunks twice", raw("POST", "/v1/jobs", []string{chunked, chunked}, good), ""},
		{"a header without a name", raw("POST", "/v1/jobs", []string{": x"}, good), ""},
		{"a line break in a header", raw("GET", "/v1/jobs", []string{"X: a\n b\rc"}, ""), ""},
		{"long headers", get("/v1/jobs", "X: "+strings.Repeat("a", 200_000)), ""},
		{"a long path", get("/v1/jobs/" + strings.Repeat("a", 100_000)), ""},
		{"no host", "GET /v1/jobs HTTP/1.1\r\n\r\n", ""},
		{"TLS", "\x16\x03\x01\x00\xff\x01\r\n\r\n", ""},

		{"another name", get("/v1/jobs", "Host: evil.test"), `host name "evil.test" is not allowed`},
		{"another name in the path", get("http://evil.test/v1/jobs"), `host name "evil.test" is not allowed`},
		{"another site", post("/v1/jobs", good, "Origin: http://evil.test"), "cross-origin"},
		{"another site, as browsers say", post("/v1/jobs", good, "Sec-Fetch-Site: cross-site"), "cross-origin"},
		{"another site as text",
			post("/v1/jobs", good, "Sec-Fetch-Site: cross-site", "Content-Type: text/plain"), "cross-origin"},
		{"a payload that is no base64", post("/v1/jobs/web/dispatch", `{"Payload": "*"}`),
			"invalid JSON in the request body"},
		{"meta that is no text", post("/v1/jobs/web/dispatch", `{"Meta": {"size": 1}}`),
			"invalid JSON in the request body"},
		{"a dispatch with a key to come", post("/v1/jobs/web/dispatch", `{"Priority": 1}`),
			"invalid JSON in the request body"},
		{"a dispatch of no job", post("/v1/jobs/nope/dispatch", `{}`), `job "nope" not found`},
		{"another site stops", post("/v1/jobs/web/stop", "", "Sec-Fetch-Site: cross-site"), "cross-origin"},
		{"another site restores",
			raw("PUT", "/v1/operator/snapshot", []string{"Sec-Fetch-Site: cross-site", "Content-Length: 0"}, ""),
			"cross-origin"},

		{"an index that is none", get("/v1/jobs?index=x"), `index must be a number, got "x"`},
		{"an index below zero", get("/v1/jobs?index=-1"), `index must be a number, got "-1"`},
		{"an index of 65 bits", get("/v1/jobs?index=18446744073709551616"), "index must be a number"},
		{"a wait below zero", get("/v1/jobs?index=1&wait=-5s"), `wait must be a duration such as 30s, got "-5s"`},
		{"a wait without a unit", get("/v1/jobs?index=1&wait=5"), `wait must be a duration such as 30s, got "5"`},

		{"DELETE", raw("DELETE", "/v1/jobs", nil, ""), "/v1/jobs does not support the method DELETE"},
		{"an unknown method", raw("FOO", "/v1/jobs", nil, ""), "does not support the method FOO"},
		{"a disguised method", get("/v1/jobs/web/stop", "X-HTTP-Method-Override: POST"),
			"does not support the method GET"},
	}, badPaths()...)
}

// badPaths requests paths that do not exist, in various encodings.
func badPaths() []badRequest {
	var out []badRequest
	for path, want := range map[string]string{
		"/uix": "unknown route GET /uix", "/v1": "unknown route GET /v1", "/v2/jobs": "unknown route GET /v2/jobs",
		"/v1/jobs/": "unknown route GET",
		"//v1/jobs": "unknown route GET //v1/jobs", "/v1//jobs": "unknown route GET",
		"/v1/../v1/jobs": "unknown route GET",
		"/v1/jobs;x":     "unknown route GET",
		"/v1/jobs/nope":  `job "nope" not found`, "/v1/jobs/%2e%2e": `job ".." not found`,
		"/v1/jobs/..%2f..%2fetc": `job "../../etc" not found`,
		"/v1/jobs/a%00b":         `job "a\x00b" not found`,
		"/v1/jobs/%1b%5b2J":      `job "\x1b[2J" not found`, "/v1/jobs/%zz": "",
		"/v1/allocations/..": "no allocation", "/v1/allocations/zz/logs": "no allocation",
		"/v1/evaluations/%0a": "no evaluation", "/v1/nodes/zz": "no node",
		"/debug/pprof/": "unknown route GET", "/v1/dispatch/poll": "unknown route GET",
		"/v1/peer/sessions":          "unknown route GET",
		"/v1/relay/x/v1/worker/ping": "unknown route GET", "/v1/worker/ping": "unknown route GET",
	} {
		out = append(out, badRequest{path, get(path), want})
	}
	for _, path := range []string{"/v1/dispatch/register", "/v1/dispatch/report", "/v1/%64ispatch/report",
		"/v1/peer/sessions", "/v1/relay/x/v1/worker/ping"} {
		out = append(out, badRequest{"POST " + path, post(path, "\x80"), "unknown route POST /v1/"})
	}
	return out
}

func (v *victim) requests(t *testing.T) {
	requests := badRequests()
	for _, f := range badFiles() {
		body, err := json.Marshal(api.Submission{Source: f.text, FileName: "web.hcl"})
		if err != nil {
			t.Fatal(err)
		}
		want := "web.hcl" + f.want
		if len(body) > 2<<20 {
			want = "the request body"
		} else if strings.ToValidUTF8(f.text, "") != f.text {
			continue // cannot be written in JSON
		}
		requests = append(requests, badRequest{"as JSON: " + f.name, post("/v1/jobs", string(body)), want})
	}
	for _, r := range requests {
		t.Run(r.name, func(t *testing.T) {
			for _, address := range v.addresses() {
				resp, body := exchange(t, address, r.text)
				refused(t, resp, body, r.want)
			}
			v.unharmed(t, r.name)
		})
	}
	t.Run("an index that never comes", func(t *testing.T) {
		for _, address := range v.addresses() {
			if resp, body := exchange(t, address, get("/v1/jobs?index=18446744073709551615&wait=100ms")); resp == nil ||
				resp.StatusCode != 200 || body != "[]\n" {
				t.Errorf("%+v %s", resp, body)
			}
		}
	})
	t.Run("a thousand who wait", v.watchers)
}

// watchers opens a thousand blocking queries and closes them again.
func (v *victim) watchers(t *testing.T) {
	var open []net.Conn
	for range 500 {
		for _, address := range v.addresses() {
			conn, err := local.Dial(t.Context(), address)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if _, err := io.WriteString(conn, get("/v1/jobs?index=18446744073709551615&wait=5m")); err != nil {
				t.Fatal(err)
			}
			open = append(open, conn)
		}
	}
	v.unharmed(t, "a thousand who wait")
	for _, conn := range open {
		conn.Close()
	}
	v.unharmed(t, "a thousand who left")
}

// bodies sends requests of 10 GB, with and without a Content-Length.
func (v *victim) bodies(t *testing.T) {
	before := peak(t, v.server)
	for _, route := range []struct{ method, path string }{{"POST", "/v1/jobs"}, {"POST", "/v1/validate"},
		{"POST", "/v1/jobs/web/stop"}, {"PUT", "/v1/operator/snapshot"}} {
		for _, announced := range []int64{10 << 30, -1} {
			t.Run(fmt.Sprint(route.method, route.path, announced), func(t *testing.T) {
				for _, address := range v.addresses() {
					v.pour(t, route.method, "http://"+address+route.path, announced)
				}
				v.unharmed(t, "a body of 10 GB")
			})
		}
	}
	if grown := peak(t, v.server) - before; grown > 64<<20 {
		t.Errorf("bodies of 10 GB increased the server's peak memory by %d MiB", grown>>20)
	}
	if left, err := filepath.Glob(filepath.Join(v.server.dir, "server", "restore-*")); err != nil || len(left) > 0 {
		t.Errorf("leftover files: %v, %v", left, err)
	}
}

// pour sends a body of up to 10 GB until the server stops reading.
func (v *victim) pour(t *testing.T, method, url string, announced int64) {
	t.Helper()
	var sent atomic.Int64
	body := readFunc(func(p []byte) (int, error) {
		copy(p, bytes.Repeat([]byte(" "), len(p))) // JSON can start with any amount of white space
		return len(p), addUpTo(&sent, len(p), 10<<30)
	})
	req, err := http.NewRequestWithContext(t.Context(), method, url, body)
	if err != nil {
		t.Fatal(err)
	}
	req.ContentLength = announced
	watchdog := &http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return local.Dial(ctx, addr) }}}
	resp, err := watchdog.Do(req)
	if err == nil {
		defer resp.Body.Close()
		if resp.StatusCode/100 != 4 {
			t.Errorf("%s %s: %s", method, url, resp.Status)
		}
	} else if os.IsTimeout(err) {
		t.Errorf("%s %s: %v", method, url, err)
	} // otherwise the server closed the connection, and the response was lost
	if n := sent.Load(); n > 64<<20 {
		t.Errorf("%s %s read %d MiB before it was rejected", method, url, n>>20)
	}
}

type readFunc func([]byte) (int, error)

func (f readFunc) Read(p []byte) (int, error) { return f(p) }

func addUpTo(sum *atomic.Int64, n int, end int64) error {
	if sum.Add(int64(n)) >= end {
		return io.EOF
	}
	return nil
}

// peak returns the peak memory of a process in bytes.
func peak(t *testing.T, p *process) int64 {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	_, line, _ := strings.Cut(string(status), "VmHWM:")
	var kib int64
	if _, err := fmt.Sscanf(line, "%d kB", &kib); err != nil {
		t.Fatalf("parse the peak memory %q: %v", line, err)
	}
	return kib << 10
}

// snapshots tries to restore damaged snapshots. This must not change anything.
func (v *victim) snapshots(t *testing.T) {
	at := []string{"CUBE_ADDR=" + v.client.bind}
	dir := t.TempDir()
	path := filepath.Join(dir, "cube.snap")
	if s := cli(t, nil, at, "operator", "backup", "save", path); s.code != 0 {
		t.Fatalf("save: %+v", s)
	}
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	damaged := map[string][]byte{
		"cut short": whole[:len(whole)-10], "half": whole[:len(whole)/2], "empty": nil,
		"longer": append(bytes.Clone(whole), 'x'),
		"text":   []byte("hello"), "noise": bytes.Repeat([]byte("CUBESNAP"), 1<<15),
		"a huge block": append(bytes.Clone(whole[:11]), 0xff, 0xff, 0xff, 0xff, 0x7f),
	}
	for i := 0; i < len(whole); i += 1 + len(whole)/40 {
		flipped := bytes.Clone(whole)
		flipped[i] ^= 1
		damaged[fmt.Sprintf("byte %d of %d", i, len(whole))] = flipped
	}
	for name, content := range damaged {
		t.Run(name, func(t *testing.T) {
			bad := filepath.Join(t.TempDir(), "bad.snap")
			if err := os.WriteFile(bad, content, 0o600); err != nil {
				t.Fatal(err)
			}
			cli(t, nil, at, "operator", "backup", "restore", "-yes", bad).complains(t,
				"failed to restore snapshot")
			v.unharmed(t, "a damaged snapshot")
		})
	}
}

// silence opens connections, sends part of a message and waits. The server must close them, and serve others in the
// meantime.
func (v *victim) silence(t *testing.T) {
	var wg sync.WaitGroup
	for _, c := range []struct{ what, port, text string }{
		{"half a request line", "5555", "GET /v1/jo"},
		{"half the headers", "5555", "GET /v1/jobs HTTP/1.1\r\nHost: localhost\r\nX-"},
		{"nothing on the servers' port", "5556", ""},
		{"half a preamble", "5556", "CUBE\x01"},
		{"half a hello", "5556", "CUBE\x01\x02\x00\x40abc"},
		{"a session and nothing in it", "5556", hello(2, "client", strings.Repeat("e", 32))},
		{"half a state exchange", "5557", "\x06\x82"},
	} {
		for range 20 {
			conn, err := net.Dial("tcp", net.JoinHostPort(v.server.bind, c.port))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if _, err := io.WriteString(conn, c.text); err != nil {
				t.Fatal(err)
			}
			wg.Go(func() {
				conn.SetReadDeadline(time.Now().Add(2 * patience)) // if this fails, the read below fails too
				if _, err := io.Copy(io.Discard, conn); os.IsTimeout(err) {
					t.Errorf("%s: the connection is still open after %s", c.what, 2*patience)
				}
			})
		}
	}
	v.unharmed(t, "silence")
	wg.Wait()
	v.unharmed(t, "who was silent")
}

package httpserver

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"cube/internal/lib/httpio"
	"cube/website"
)

// serveAPI serves next as an HTTP API on a loopback address, and returns the address.
func serveAPI(t *testing.T, next http.Handler) string {
	t.Helper()
	s := httptest.NewUnstartedServer(nil)
	s.Config.Handler = restrictAccess(next, "n1")
	s.Start()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// speak sends a raw request and returns the status and body of the response, or "" if there is none. If whole is false,
// the request is incomplete, and speak closes its side of the connection after sending it.
func speak(t *testing.T, addr, text string, whole bool) string {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
	if !whole {
		if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(resp.StatusCode, " ", string(b))
}

// TestInternalRoutesAreRejected checks that the HTTP API rejects the internal routes of agents. Otherwise, a client or
// server would forward such a request, and it would appear to come from this agent.
func TestInternalRoutesAreRejected(t *testing.T) {
	var passed []string
	h := restrictAccess(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		passed = append(passed, r.URL.Path)
	}), "example.com")
	for _, path := range []string{
		"/v1/dispatch/register", "/v1/dispatch/report", "/v1/peer/sessions", "/v1/relay/n1/v1/worker/ping",
		"/v1/worker/ping",
		"/v1/%64ispatch/poll", "/v1/dispatch%2Fpoll",
	} {
		for _, method := range []string{"GET", "POST"} {
			if code, body := ask(h, method, path, ""); code != 404 || !strings.Contains(body, "unknown route "+method) {
				t.Errorf("%s %s: %d %s", method, path, code, body)
			}
		}
	}
	if len(passed) > 0 {
		t.Errorf("%v passed", passed)
	}
	ask(h, "GET", "/v1/jobs/dispatch", "")
	if len(passed) != 1 {
		t.Error("a job named like an internal route was rejected")
	}
}

// TestMetricsPassOtherRequests checks that withMetrics passes all other requests to the routes unchanged.
func TestMetricsPassOtherRequests(t *testing.T) {
	h := withMetrics(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "metrics") }),
		http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Method, " ", r.URL.Path) }))
	for _, c := range []struct{ method, path, want string }{
		{"GET", "/v1/metrics", "metrics"}, {"GET", "/v1/jobs", "GET /v1/jobs"}, {"GET", "//v1/jobs", "GET //v1/jobs"},
		{"GET", "/v1/x/../metrics", "GET /v1/x/../metrics"}, {"FOO", "/v1/jobs", "FOO /v1/jobs"},
	} {
		if code, body := ask(h, c.method, c.path, ""); code != 200 || body != c.want {
			t.Errorf("%s %s: %d %s", c.method, c.path, code, body)
		}
	}
}

// TestInvalidBody checks that an incomplete or malformed request body is reported as an invalid request, never as an
// empty 200, even if the request is forwarded.
func TestInvalidBody(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			panic(http.ErrAbortHandler)
		}
	}))
	defer server.Close()
	there := roundTrip(func(r *http.Request) (*http.Response, error) {
		r.URL.Host = server.Listener.Addr().String()
		return http.DefaultTransport.RoundTrip(r)
	})
	follower := newServers("b")
	follower.handlers["b"] = there
	addr := serveAPI(t, forwarding(follower))
	for what, body := range map[string]string{
		"cut short":   "Content-Length: 100\r\n\r\n{}",
		"a bad chunk": "Transfer-Encoding: chunked\r\n\r\nZZ\r\n{}\r\n0\r\n\r\n",
		"truncated":   "Transfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n",
	} {
		for _, method := range []string{"POST", "PUT"} {
			got := speak(t, addr, method+" /v1/jobs HTTP/1.1\r\nHost: localhost\r\n"+body, false)
			if got != "" && !strings.HasPrefix(got, `400 {"Code":"invalid"`) {
				t.Errorf("%s with %s: %q", method, what, got)
			}
		}
	}
	if got := speak(t, addr, "POST /v1/jobs HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}",
		true); !strings.HasPrefix(got, "200") {
		t.Errorf("complete body: %q", got)
	}
}

// TestLargeBodyIsRejected checks that a follower rejects oversized bodies, since it has to buffer them in memory for
// forwarding.
func TestLargeBodyIsRejected(t *testing.T) {
	s := newServers("b")
	s.handlers["b"] = roundTrip(func(*http.Request) (*http.Response, error) {
		t.Error("the request was forwarded")
		return nil, io.ErrClosedPipe
	})
	h := restrictAccess(forwarding(s), "example.com")
	r := httptest.NewRequest("POST", "/v1/jobs", io.LimitReader(endless{}, 10<<30))
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	if w.Code != 413 || w.Header().Get(httpio.HeaderCode) != "too_large" {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

func followerWithWebsite(apiRequiresTLS bool) http.Handler {
	h := followerAPI()
	if apiRequiresTLS {
		h = requireTLS(h)
	}
	return restrictAccess(withWebsite(website.New(true), apiRequiresTLS, h), "s1")
}

func TestWebsiteNeedsNoToken(t *testing.T) {
	w := httptest.NewRecorder()
	followerWithWebsite(false).ServeHTTP(w, httptest.NewRequest("GET", "http://s1/ui/jobs", nil))
	if w.Code != 200 || w.Header().Get("Connection") != "" {
		t.Errorf("got %d %v, want 200 on a connection that stays open", w.Code, w.Header())
	}
	for url, want := range map[string]string{
		"http://s1/": "302", "http://s1/uix": "401", "http://s1/v1/jobs": "401", "http://evil.test/ui/": "403",
		"http://s1/llms.txt": "200", "http://s1/docs/nodes.md": "200", "http://evil.test/llms.txt": "403",
	} {
		if got := send(followerWithWebsite(false), overTCP, "GET", url); got[:3] != want {
			t.Errorf("%s: got %.200s, want %s", url, got, want)
		}
	}
}

func TestUIRequiresTLSBeyondLoopback(t *testing.T) {
	h, w := followerWithWebsite(true), httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest("GET", "http://10.0.0.1:5555/ui/jobs?q=web", nil))
	if got := w.Header().Get("Location"); got != "https://10.0.0.1:5555/ui/jobs?q=web" {
		t.Errorf("got %d, redirected to %q", w.Code, got)
	}
	for url, want := range map[string]string{
		"https://10.0.0.1/ui/": "200", "http://10.0.0.1/docs/nodes": "200", "http://10.0.0.1/v1/jobs": "400",
		"http://10.0.0.1/llms.txt": "200",
	} {
		if got := send(h, overTCP, "GET", url); got[:3] != want {
			t.Errorf("%s: got %.200s, want %s", url, got, want)
		}
	}
}

func TestAttackLinksFromOtherWebsites(t *testing.T) {
	for _, c := range []struct{ method, path, header, want string }{
		{"GET", "/ui/jobs", "Sec-Fetch-Dest: document", "200"},
		{"GET", "/docs/nodes", "Sec-Fetch-Dest: document", "200"},
		{"GET", "/ui/jobs", "Accept: text/html", "200"},
		{"GET", "/ui/jobs", "Sec-Fetch-Dest: iframe", "403"},
		{"GET", "/ui/jobs", "Origin: http://evil.test", "403"},
		{"GET", "/ui/assets/index.js", "Sec-Fetch-Dest: script", "403"},
		{"GET", "/ui/exec/1f2e", "Sec-Fetch-Dest: document", "403"},
		{"POST", "/ui/jobs", "Sec-Fetch-Dest: document", "403"},
		{"GET", "/v1/jobs", "Sec-Fetch-Dest: document", "403"},
	} {
		got := send(followerWithWebsite(false), 0, c.method, "http://s1"+c.path, "Referer: http://evil.test/", c.header)
		if got[:3] != c.want {
			t.Errorf("%+v: got %.200s", c, got)
		}
	}
}

// TestProfilesAreOptional checks that profiles are only served if enabled, and only under their path.
func TestProfilesAreOptional(t *testing.T) {
	next := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "next ", r.URL.Path) })
	for _, c := range []struct {
		wanted bool
		path   string
		want   string
	}{
		{false, "/debug/pprof/heap", "next /debug/pprof/heap"},
		{true, "/v1/jobs", "next /v1/jobs"},
		{true, "/debug/pprof", "next /debug/pprof"},
		{true, "/debug/pprof/goroutine?debug=1", "goroutine profile: total"},
		{true, "/debug/pprof/", "heap"},
		{true, "/debug/pprof/none", "Unknown profile"},
	} {
		if _, body := ask(withProfiles(c.wanted, next), "GET", c.path, ""); !strings.Contains(body, c.want) {
			t.Errorf("%s with profiling = %v: got %.200s, want %q", c.path, c.wanted, body, c.want)
		}
	}
}

package probe_test

import (
	"bufio"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"cube/api"
	"cube/client/workloads/health/probe"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// listen accepts connections on loopback until the test ends, and serves them one after another. It returns the
// address.
func listen(t *testing.T, serve func(net.Conn)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			serve(c)
			_ = c.Close()
		}
	}()
	t.Cleanup(func() { _ = l.Close(); <-done })
	return l.Addr().String()
}

// closed is an address on which nothing listens. The port is outside the ephemeral range, so no test can get it.
const closed = "127.0.0.1:1"

// reads discards all input until the other side closes the connection.
func reads(c net.Conn) { _, _ = io.Copy(io.Discard, c) }

func run(c api.Check, address string) string {
	c.Timeout = cmp(c.Timeout, 10*time.Second)
	ctx, cancel := context.WithTimeout(context.Background(), c.Timeout)
	defer cancel()
	return probe.New().Probe(ctx, &c, probe.Target{Address: address})
}

func cmp(d, otherwise time.Duration) time.Duration {
	if d == 0 {
		return otherwise
	}
	return d
}

func TestTCP(t *testing.T) {
	greets := func(c net.Conn) { fmt.Fprint(c, "220 ready\r\n"); reads(c) }
	for name, c := range map[string]struct {
		address string
		want    string
	}{
		"somebody listens":       {listen(t, reads), ""},
		"somebody greets":        {listen(t, greets), ""},
		"nobody listens":         {closed, "connection refused"},
		"an engine's proxy does": {listen(t, func(net.Conn) {}), "the connection was accepted but closed immediately"},
		"no port":                {"", `the instance has no port "http"`},
	} {
		got := run(api.Check{Type: api.CheckTCP, Port: "http"}, c.address)
		for tries := 0; got != c.want && tries < 20; tries++ {
			// On a busy machine, the server may take too long to close the connection.
			got = run(api.Check{Type: api.CheckTCP, Port: "http"}, c.address)
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestHTTP(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch r.URL.Path {
		case "/asked":
			if r.Method != "PUT" || r.Host != "shop.example" || r.Header.Get("X-Try") != "1" ||
				string(body) != "well?" || r.URL.RawQuery != "full=1" || r.UserAgent() != "cube-check" {
				w.WriteHeader(http.StatusBadRequest)
				fmt.Fprintf(w, "%s %s %v %q", r.Method, r.Host, r.Header, body)
			}
		case "/moved":
			http.Redirect(w, r, "/503", http.StatusFound)
		case "/503":
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, "the database\n\tis \x1b[31maway ", strings.Repeat("é", 200))
		case "/page":
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, "<html><body>nothing here</body></html>")
		case "/599":
			w.WriteHeader(599)
		case "/hangs":
			<-r.Context().Done()
		}
	}))
	t.Cleanup(server.Close)
	address := strings.TrimPrefix(server.URL, "http://")
	asked := api.Check{Path: "/asked?full=1", Method: "PUT",
		Headers: map[string]string{"Host": "shop.example", "X-Try": "1"}, Body: "well?"}
	get := func(path string) api.Check { return api.Check{Path: path, Method: "GET"} }
	for name, c := range map[string]struct {
		check   api.Check
		address string
		want    string
	}{
		"as it is asked": {asked, address, ""},
		"200":            {get("/"), address, ""},
		"a redirection":  {get("/moved"), address, ""},
		"503":            {get("/503"), address, "503 Service Unavailable: the database is [31maway é"},
		"a page":         {get("/page"), address, "404 Not Found"},
		"an odd status":  {get("/599"), address, "599"},
		"too slow": {api.Check{Path: "/hangs", Method: "GET", Timeout: 50 * time.Millisecond}, address,
			"no response within 50ms"},
		"nobody": {get("/"), closed, "connection refused"},
		"closed": {get("/"), listen(t, func(c net.Conn) { _, _ = http.ReadRequest(bufio.NewReader(c)) }),
			"the connection was closed without a response"},
		"early hints": {get("/"), listen(t, func(c net.Conn) {
			fmt.Fprint(c, "HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n")
			reads(c)
		}), "502 Bad Gateway"},
		"another protocol": {get("/"), listen(t, func(c net.Conn) { fmt.Fprint(c, "SSH-2.0-x\r\n") }),
			`malformed HTTP response "SSH-2.0-x"`},
	} {
		c.check.Type = api.CheckHTTP
		first := run(c.check, c.address)
		if !strings.HasPrefix(first, c.want) || (c.want == "" && first != "") || len(first) > 160 ||
			strings.ContainsAny(first, "\n\t\x1b") {
			t.Errorf("%s: %q, want %q", name, first, c.want)
		}
		if again := run(c.check, c.address); again != first {
			t.Errorf("%s: first %q, then %q: the same failure must give the same text", name, first, again)
		}
	}
}

func TestGRPC(t *testing.T) {
	var resp, code, message string
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.URL.Path != "/grpc.health.v1.Health/Check" || r.ProtoMajor != 2 || r.Header.Get("Te") != "trailers" ||
			string(body) != "\x00\x00\x00\x00\x00" {
			w.WriteHeader(http.StatusTeapot)
			return
		}
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Trailer", "Grpc-Status, Grpc-Message")
		raw, _ := hex.DecodeString(resp)
		_, _ = w.Write(raw)
		w.Header().Set("Grpc-Status", code)
		w.Header().Set("Grpc-Message", message)
	}))
	server.Config.Protocols = protocols
	server.Start()
	t.Cleanup(server.Close)
	for _, c := range []struct{ name, answer, code, message, want string }{
		{"serving", "00000000020801", "0", "", ""},
		{"not serving", "00000000020802", "0", "", "NOT_SERVING"},
		{"unknown, which protobuf leaves out", "0000000000", "0", "", "UNKNOWN"},
		{"a later number", "00000000020809", "0", "", "serving status 9"},
		{"no such service", "", "12", "unknown service%20x", `gRPC status "12" unknown service x`},
		{"compressed", "01000000020801", "0", "", "the response is not a HealthCheckResponse"},
		{"cut short", "000000000208", "0", "", "the response is not a HealthCheckResponse"},
		{"another message", "00000000020a00", "0", "", "the response is not a HealthCheckResponse"},
	} {
		resp = c.answer
		code = c.code
		message = c.message
		if got := run(api.Check{Type: api.CheckGRPC}, server.Listener.Addr().String()); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
	if got := run(api.Check{Type: api.CheckGRPC}, closed); got != "connection refused" {
		t.Errorf("nobody listens: %q", got)
	}
	plain := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(plain.Close)
	for range 200 { // the underlying error depends on timing, but the result must not
		const want = "connected, but received no gRPC response: the port must serve gRPC without TLS"
		if got := run(api.Check{Type: api.CheckGRPC}, plain.Listener.Addr().String()); got != want {
			t.Fatalf("HTTP/1 server: got %q, want %q", got, want)
		}
	}
}

func TestExec(t *testing.T) {
	says := func(code int, texts ...string) probe.Exec {
		return func(_ context.Context, _ []string, out io.Writer) (int, error) {
			for _, text := range texts {
				fmt.Fprint(out, text)
			}
			return code, nil
		}
	}
	hangs := func(ctx context.Context, _ []string, out io.Writer) (int, error) {
		fmt.Fprintln(out, "still waiting")
		<-ctx.Done()
		return -1, ctx.Err()
	}
	for _, c := range []struct {
		name string
		run  probe.Exec
		want string
	}{
		{"passes", says(0, "all is well\n"), ""},
		{"fails", says(2, "\n  no response\nsecond line\n"), "exit code 2: no response"},
		{"in pieces", says(1, "no ", "resp", "onse"), "exit code 1: no response"},
		{"in silence", says(1), "exit code 1"},
		{"by a signal", says(139, "oh\n"), "exit code 139 (SIGSEGV): oh"},
		{"at length", says(1, strings.Repeat("x", 1<<20)), "exit code 1: " + strings.Repeat("x", 144) + "..."},
		{"not in time", hangs, "the command did not finish within 50ms"},
		{"no such command", func(context.Context, []string, io.Writer) (int, error) {
			return 127, api.Errorf(api.CodeInvalid, "the instance has no command pg_isready")
		}, "the instance has no command pg_isready"},
		{"nowhere to run it", nil, "the instance does not support running commands"},
	} {
		spec := api.Check{Type: api.CheckExec, Command: []string{"pg_isready", "-q"}, Timeout: 10 * time.Second}
		if c.name == "not in time" {
			spec.Timeout = 50 * time.Millisecond
		}
		ctx, cancel := context.WithTimeout(t.Context(), spec.Timeout)
		if got := probe.New().Probe(ctx, &spec, probe.Target{Exec: c.run}); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
		cancel()
	}
}

func TestHTTPS(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	if got := run(api.Check{Type: api.CheckHTTPS, Path: "/"}, server.Listener.Addr().String()); got != "" {
		t.Error(got)
	}
}

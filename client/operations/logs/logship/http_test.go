package logship

import (
	"bytes"
	"compress/gzip"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	collectorpb "go.opentelemetry.io/proto/slim/otlp/collector/logs/v1"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"cube/internal/lib/version"
)

func sampleLines() []line {
	web := &Labels{Namespace: "shop", Job: "web", Task: "app", Node: "n1", Slot: 2, Instance: "d2e7b4b9"}
	proxy := *web
	proxy.Part = "proxy"
	at := time.Unix(1700000000, 123456789)
	return []line{{web, stdout, at, `say "hi"`}, {&proxy, stderr, at.Add(time.Second), "café"}}
}

// otlpAsJSON decodes a request, and returns it in a form that is easy to compare.
func otlpAsJSON(t *testing.T, body []byte) []byte {
	var request collectorpb.ExportLogsServiceRequest
	var compact bytes.Buffer
	err := proto.Unmarshal(body, &request)
	if err := errors.Join(err, json.Compact(&compact, []byte(protojson.Format(&request)))); err != nil {
		t.Error(err)
	}
	return compact.Bytes()
}

func connect(t *testing.T, to, credentialsFile string, roots *x509.CertPool) receiver {
	t.Helper()
	target, err := NewTarget(to, credentialsFile, roots)
	if err != nil {
		t.Fatal(err)
	}
	r := target.newReceiver()
	t.Cleanup(r.close)
	return r
}

// TestHTTPFormats compares whole requests with the formats in Loki's API reference and in the OTLP specification.
func TestHTTPFormats(t *testing.T) {
	const loki = `{"streams":[{"stream":{"job":"web","namespace":"shop","node":"n1","task":"app"},"values":[` +
		`["1700000000123456789","say \"hi\"",{"slot":"2","instance":"d2e7b4b9","stream":"stdout"}],` +
		`["1700000001123456789","café",{"slot":"2","instance":"d2e7b4b9","stream":"stderr","container":"proxy"}]]}]}`
	attributes := func(pairs ...string) string {
		var all []string
		for _, pair := range pairs {
			key, value, _ := strings.Cut(pair, "=")
			all = append(all, fmt.Sprintf(`{"key":%q,"value":{"stringValue":%q}}`, key, value))
		}
		return `"attributes":[` + strings.Join(all, ",") + `]`
	}
	resource := `{"resource":{` + attributes("service.namespace=shop", "service.name=web", "cube.task=app",
		"host.name=n1") + `},"scopeLogs":[{"scope":{"name":"cube","version":"` + version.Number + `"},"logRecords":[`
	otlp := `{"resourceLogs":[` + resource +
		`{"timeUnixNano":"1700000000123456789","body":{"stringValue":"say \"hi\""},` +
		attributes("log.iostream=stdout", "cube.slot=2", "cube.instance=d2e7b4b9") + `}]}]},` + resource +
		`{"timeUnixNano":"1700000001123456789","body":{"stringValue":"café"},` +
		attributes("log.iostream=stderr", "cube.slot=2", "cube.instance=d2e7b4b9", "cube.container=proxy") + `}]}]}]}`

	requests := make(chan string, 1)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body []byte
		if unzipped, err := gzip.NewReader(r.Body); err == nil && r.Header.Get("Content-Encoding") == "gzip" {
			body, _ = io.ReadAll(unzipped)
		}
		if r.Header.Get("Content-Type") == "application/x-protobuf" {
			body = otlpAsJSON(t, body)
		}
		requests <- fmt.Sprintln(r.Method, r.URL, r.Header.Get("Content-Type"), r.Header.Get("Authorization"),
			r.Header.Get("X-Scope-OrgID"), strings.TrimSpace(string(body)))
	}))
	defer server.Close()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	for _, c := range []struct{ to, path, contentType, body string }{
		{"loki+" + server.URL, "/loki/api/v1/push", "application/json", loki},
		{"loki+" + server.URL + "/loki/api/v1/push", "/loki/api/v1/push", "application/json", loki},
		{"otlp+" + server.URL + "/otlp/", "/otlp/v1/logs", "application/x-protobuf", otlp},
	} {
		credentials := writeFile(t, "Authorization: Bearer old\n")
		r := connect(t, c.to, credentials, roots)
		if err := os.WriteFile(credentials, []byte("Authorization: Bearer new\r\nX-Scope-OrgID: 7\n"), 0); err != nil {
			t.Fatal(err)
		}
		if err := r.send(t.Context(), sampleLines()); err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintln("POST", c.path, c.contentType, "Bearer new 7", c.body)
		if got := <-requests; got != want {
			t.Errorf("%s:\ngot  %swant %s", c.to, got, want)
		}
	}
	if err := connect(t, "loki+"+server.URL, "", nil).send(t.Context(), sampleLines()); err == nil {
		t.Error("sent logs to a server with an unknown certificate")
	}
}

func TestOTLPReplacesInvalidUTF8(t *testing.T) {
	body, err := otlpRequest([]line{{&Labels{Node: "n\xff"}, stdout, time.Unix(1, 0), "caf\xe9 \x00"}})
	if got := string(otlpAsJSON(t, body)); err != nil || !strings.Contains(got, "caf\uFFFD \\u0000") {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestHTTPResponses(t *testing.T) {
	encode := func(m proto.Message) string {
		body, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		return string(body)
	}
	partial := func(rejected int64, reason string) string {
		return encode(&collectorpb.ExportLogsServiceResponse{
			PartialSuccess: &collectorpb.ExportLogsPartialSuccess{RejectedLogRecords: rejected, ErrorMessage: reason}})
	}
	for _, c := range []struct {
		code               int
		header, body, want string
	}{
		{204, "", "", "delivered"},
		{200, "", `{"partialSuccess":{}}`, "delivered"},
		{200, "", partial(0, "a warning"), "delivered"},
		{200, "", partial(-1, ""), "delivered"},
		{200, "", partial(1, "too old for s3cr3t-t0k3n"), "drop 1: too old for [hidden]"},
		{200, "", partial(9, ""), "drop 2: "},
		{400, "", "unknown\ntenant", "retry: 400 Bad Request: unknown tenant"},
		{422, "", "", "retry: 422 Unprocessable Entity"},
		{413, "", "", "split"},
		{401, "", "bad token s3cr3t-t0k3n", "retry: 401 Unauthorized: bad token [hidden]"},
		{401, "", encode(&statuspb.Status{Message: "s3cr3t-t0k3n?"}), "retry: 401 Unauthorized: [hidden]?"},
		{401, "", encode(&statuspb.Status{Code: 16}), "retry: 401 Unauthorized"},
		{401, "", "hi", "retry: 401 Unauthorized: hi"}, // also valid protobuf
		{302, "Location: /login", "", "retry: 302 Found"},
		{503, "", "", "retry: 503 Service Unavailable"},
		{503, "Retry-After: 90", "", "wait 1m30s"},
		{429, "", "", "limit the job for 0s"},
		{429, "Retry-After: 999999", "", "limit the job for 5m0s"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if name, value, ok := strings.Cut(c.header, ": "); ok {
				w.Header().Set(name, value)
			}
			w.WriteHeader(c.code)
			io.WriteString(w, c.body)
		}))
		r := connect(t, "otlp+"+server.URL, writeFile(t, "Authorization: Bearer s3cr3t-t0k3n"), nil)
		if got := describe(r.send(t.Context(), sampleLines())); got != c.want {
			t.Errorf("%d %s: got %q, want %q", c.code, c.body, got, c.want)
		}
		server.Close()
	}
}

// The statuses, and the situations that cause them, are those of Loki's distributor and ingester.
func TestLokiRejections(t *testing.T) {
	for _, c := range []struct {
		code                   int
		trigger, message, want string
	}{
		{400, `"1700000000`, "entry too far behind", "drop 2: 400 Bad Request: entry too far behind"},
		{400, `"slot"`, "this feature is disallowed", "retry: 400 Bad Request: this feature is disallowed"},
		{260, "", "ingestion blocked", "drop 2: ingestion blocked"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var body []byte
			if unzipped, err := gzip.NewReader(r.Body); err == nil {
				body, _ = io.ReadAll(unzipped)
			}
			if strings.Contains(string(body), c.trigger) {
				http.Error(w, c.message, c.code)
			} else if strings.Contains(string(body), `"job":"web"`) {
				t.Errorf("a current line in the job's stream would make Loki reject the job's older lines: %s", body)
			}
		}))
		if got := describe(connect(t, "loki+"+server.URL, "", nil).send(t.Context(), sampleLines())); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
		server.Close()
	}
}

func TestPlainHTTPToHTTPSServerKeepsLines(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	r := connect(t, "loki+http://"+server.Listener.Addr().String(), "", nil)
	if got := describe(r.send(t.Context(), sampleLines())); !strings.HasPrefix(got, "retry: ") {
		t.Errorf("got %q, want a retry", got)
	}
}

func TestErrorsAreShortAndHideCredentials(t *testing.T) {
	for _, start := range []string{"HTTP/1.1 401 ", "HTTP/1.1 200 OK\r\nnot a header "} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			fmt.Fprint(conn, start, r.Header.Get("Authorization"), strings.Repeat(" x", 1000), "\r\n\r\n")
		}))
		r := connect(t, "loki+"+server.URL, writeFile(t, "Authorization: Bearer s3cr3t-t0k3n"), nil)
		got := fmt.Sprint(r.send(t.Context(), sampleLines()))
		if !strings.Contains(got, "Bearer [hidden]") || len(got) > maxReasonBytes {
			t.Errorf("%q: got %q, want a short error without the token", start, got)
		}
		server.Close()
	}
}

func describe(err error) string {
	rejected, _ := errors.AsType[*rejection](err)
	slow, _ := errors.AsType[*throttled](err)
	limited, _ := errors.AsType[*rateLimited](err)
	switch {
	case err == nil:
		return "delivered"
	case limited != nil:
		return fmt.Sprint("limit the job for ", limited.wait)
	case slow != nil:
		return fmt.Sprint("wait ", slow.wait)
	case rejected == nil:
		return fmt.Sprint("retry: ", err)
	case rejected.tooLarge:
		return "split"
	}
	return fmt.Sprintf("drop %d: %s", rejected.lines, rejected.reason)
}

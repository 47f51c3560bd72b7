package dnszone

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// fakeCloudflare has an address and two texts, and remembers the writes.
type fakeCloudflare struct {
	proxied bool
	busy    bool // It refuses to list records.
	written string
}

func (f *fakeCloudflare) editor(token string) Editor {
	return cloudflareEditor{token: token, client: &http.Client{Transport: f}}
}

func (f *fakeCloudflare) RoundTrip(r *http.Request) (*http.Response, error) {
	status, answer := http.StatusOK, `{"result": {}}`
	switch {
	case r.Header.Get("Authorization") != "Bearer right":
		answer = `{"errors": [{"message": "Invalid access token"}], "result": null}`
	case r.Method != http.MethodGet:
		body, _ := io.ReadAll(r.Body)
		f.written += fmt.Sprintf("%s %s %s", r.Method, r.URL.Path, body)
	case strings.HasSuffix(r.URL.Path, "/zones"):
		answer = `{"result": [{"id": "z"}]}`
	case f.busy:
		status = http.StatusTooManyRequests
	default:
		answer = fmt.Sprintf(`{"result": [{"id": "r", "type": "A", "content": "192.0.2.1", "ttl": 1, "proxied": %t},
			{"id": "quoted", "type": "TXT", "content": "\"one\""}, {"id": "bare", "type": "TXT", "content": "two"}]}`,
			f.proxied)
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(answer))}, nil
}

func TestCloudflareKeepsTheProxyFlag(t *testing.T) {
	for _, c := range []struct {
		token, address string
		proxied        bool
		want           string
	}{
		{"right", "192.0.2.2", true, `"content":"192.0.2.2","ttl":1,"proxied":true`},
		{"right", "192.0.2.2", false, `"content":"192.0.2.2","ttl":60,"proxied":false`},
		{"right", "192.0.2.1", false, "PATCH /client/v4/zones/z/dns_records/r "},
		{"wrong", "192.0.2.2", true, `answered "Invalid access token"`},
	} {
		fake := &fakeCloudflare{proxied: c.proxied}
		record := AddressRecord("a.test", netip.MustParseAddr(c.address), time.Minute)
		err := fake.editor(c.token).Add(t.Context(), "a.test.", record)
		if got := fmt.Sprint(fake.written, err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestCloudflareAddsATextInQuotes(t *testing.T) {
	fake := &fakeCloudflare{proxied: true}
	record := Record{Name: "a.test", Type: "TXT", Value: "new", TTL: time.Minute}
	err := fake.editor("right").Add(t.Context(), "a.test.", record)
	const want = `"type":"TXT","content":"\"new\"","ttl":60,"proxied":false}`
	if err != nil || !strings.HasPrefix(fake.written, "POST ") || !strings.HasSuffix(fake.written, want) {
		t.Errorf("got %s, %v", fake.written, err)
	}
}

func TestCloudflareDeletesOneValueOrFails(t *testing.T) {
	const deleted = "DELETE /client/v4/zones/z/dns_records/"
	for _, c := range []struct {
		kind, value string
		busy        bool
		want        string
	}{
		{"TXT", "one", false, deleted + "quoted <nil>"},
		{"TXT", "two", false, deleted + "bare <nil>"},
		{"A", "192.0.2.1", false, deleted + "r <nil>"},
		{"TXT", "192.0.2.1", false, "<nil>"},
		{"TXT", "one", true, "the Cloudflare API answered with status 429"},
	} {
		fake := &fakeCloudflare{busy: c.busy}
		err := fake.editor("right").Delete(t.Context(), "a.test.", Record{Name: "a.test", Type: c.kind, Value: c.value})
		if got := fmt.Sprint(fake.written, err); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

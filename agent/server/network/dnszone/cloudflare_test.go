package dnszone

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/libdns/cloudflare"
)

// fakeCloudflare has one record, and remembers the last write.
type fakeCloudflare struct {
	proxied bool
	written string
}

func (f *fakeCloudflare) Do(r *http.Request) (*http.Response, error) {
	answer := `{"result": {}}`
	switch {
	case r.Header.Get("Authorization") != "Bearer right":
		answer = `{"errors": [{"message": "Invalid access token"}], "result": null}`
	case r.Method != http.MethodGet:
		body, _ := io.ReadAll(r.Body)
		f.written = fmt.Sprintf("%s %s %s", r.Method, r.URL.Path, body)
	case strings.HasSuffix(r.URL.Path, "/zones"):
		answer = `{"result": [{"id": "z"}]}`
	default:
		answer = fmt.Sprintf(`{"result": [{"id": "r", "type": "A", "content": "192.0.2.1", "ttl": 1, "proxied": %t}]}`,
			f.proxied)
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(answer))}, nil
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
		editor := cloudflareEditor{&cloudflare.Provider{APIToken: c.token, HTTPClient: fake}}
		err := editor.Add(t.Context(), "a.test.", AddressRecord("a.test", netip.MustParseAddr(c.address), time.Minute))
		if got := fmt.Sprint(fake.written, err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

package agent

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"cube/website"
)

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

package certificates

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"cube/api/reason"
	"cube/internal/model"
)

func TestProbeOnlyFollowsRedirectsToTheSameURL(t *testing.T) {
	c := &model.Challenge{Host: "shop.test", Token: "token", KeyAuthorization: "answer"}
	target := func(s *httptest.Server) probeTarget {
		t.Cleanup(s.Close)
		return probeTarget{netip.MustParseAddrPort(s.Listener.Addr().String()), s.TLS != nil}
	}
	answer := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "answer") })
	cdn := target(httptest.NewTLSServer(answer))
	internal := target(httptest.NewTLSServer(answer))
	redirect := func(host string, to probeTarget) probeTarget {
		location := fmt.Sprintf("https://%s:%d%stoken", host, to.address.Port(), challengePath)
		return target(httptest.NewServer(http.RedirectHandler(location, http.StatusMovedPermanently)))
	}
	for want, targets := range map[string][]probeTarget{
		"http-01": {cdn, redirect("shop.test", cdn)},
		"":        {cdn, redirect("other.test", cdn), redirect("shop.test", internal)},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			if got, why := probe(t.Context(), targets, c); got != want || why != "" {
				t.Errorf("got %q and the reason %q, want %q", got, why, want)
			}
		})
	}
}

func TestOnlyPublicAnswersAreExplained(t *testing.T) {
	public := netip.MustParseAddr("203.0.113.1")
	for status, want := range map[int]reason.Kind{403: reason.HostAnswers, 526: reason.ProxyRejectsEdge} {
		if got := explainStatus(public, status); !reason.Has(got, want) {
			t.Errorf("%d: got %q, want %s", status, got, want)
		}
		if got := explainStatus(netip.MustParseAddr("10.0.0.1"), status); got != "" {
			t.Errorf("a private address reveals %q", got)
		}
	}
}

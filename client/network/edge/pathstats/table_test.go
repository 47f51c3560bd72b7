package pathstats

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/internal/protocol/rpc"
)

func TestGeneralize(t *testing.T) {
	for path, want := range map[string]string{
		"/":                           "/",
		"/api/v2/oauth2/getUserName/": "/api/v2/oauth2/getUserName/",
		"/orders/7/items":             "/orders/:id/items",
		"/reset/xKqPzLmWvBnRtYaS":     "/reset/:id",
		"/users/ada@example.com":      "/users/:id",
		"/cart;jsessionid=abc":        "/cart",
		strings.Repeat("/a", 1000):    strings.Repeat("/a", 60) + "/...",
	} {
		if got := generalize(path); got != want {
			t.Errorf("%.40s: got %s, want %s", path, got, want)
		}
	}
}

func TestCrawlerDoesNotHideFailures(t *testing.T) {
	var table Table
	table.Resize(MaxPaths)
	now := time.Now()
	table.Add(now, rpc.PathKey{Path: "/pay"}, time.Millisecond, true)
	for i := range 10_000 {
		table.Add(now, rpc.PathKey{Path: fmt.Sprintf("/a%d/b%d", i/100, i%100)}, time.Millisecond, false)
	}
	got := table.Read(now.Add(period))
	if !got.Full || len(got.Counted) != MaxPaths ||
		!slices.ContainsFunc(got.Counted, func(p rpc.PathTraffic) bool { return p.Path == "/pay" && p.Errors == 1 }) {
		t.Errorf("got %+v", got)
	}
	if got := table.Read(now.Add(2 * period)); got.Full || len(got.Counted) > 0 {
		t.Errorf("after an hour: %+v", got)
	}
}

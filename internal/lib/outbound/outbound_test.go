package outbound

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestParseHeaders(t *testing.T) {
	got, err := parseHeaders("# a comment\r\n\nx-tenant: 7\r\n  Authorization:  Bearer a: b\nX-Tenant:8")
	if err != nil || fmt.Sprint(got) != "map[Authorization:[Bearer a: b] X-Tenant:[7 8]]" {
		t.Errorf("got %v, %v", got, err)
	}
	if got, err := parseHeaders("# none yet\n"); err != nil || len(got) > 0 {
		t.Errorf("without headers: got %v, %v", got, err)
	}
	for text, want := range map[string]string{
		"A: b\nhunter2": "line 2", "A B: hunter2": "line 1", "A: hunter2\x00": "line 1",
	} {
		_, err := parseHeaders(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestRetryAfter(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	in := func(d time.Duration) string { return now.Add(d).Format(http.TimeFormat) }
	for value, want := range map[string]time.Duration{
		"120": 2 * time.Minute, "": 0, "-1": 0, "soon": 0, "4000000000": time.Hour,
		in(time.Minute): time.Minute, in(-time.Minute): 0, in(2 * time.Hour): time.Hour,
	} {
		if got := RetryAfter(http.Header{"Retry-After": {value}}, now, time.Hour); got != want {
			t.Errorf("%q: got %s, want %s", value, got, want)
		}
	}
}

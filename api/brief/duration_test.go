package brief

import (
	"testing"
	"time"
)

func TestParseDuration(t *testing.T) {
	for text, stored := range map[string]string{
		"0": "0", "90m": "90m", "1h0m0s": "1h0m0s", "-5s": "-5s",
		"0d": "0s", "1d": "24h", "1d8h": "32h", "1.5d": "36h", "-1d1m": "-24h1m", "2d500ms": "48h0m0.5s",
		"1 day": "24h", "3 days": "72h", "1mo": "720h", "1mo1m": "720h1m", "1y2mo3d": "10272h", "292y": "2557920h",
	} {
		want, _ := time.ParseDuration(stored)
		if got, err := ParseDuration(text); err != nil || got != want {
			t.Errorf("%q is %v, %v, want %v", text, got, err, want)
		}
		if got := WithoutDays(text); got != stored {
			t.Errorf("%q is stored as %q, want %q", text, got, stored)
		}
	}
	for _, text := range []string{"", "-", "7", "d", ".d", "1.2.3d", "1d8", "1d0", "1d-8h", "--1d", "8h1d", "1d1d",
		"1w", "1d 8h", "293y", "106751d24h", "99999999999999999999d"} {
		if got, err := ParseDuration(text); err == nil || WithoutDays(text) != text {
			t.Errorf("%q is %v and is stored as %q, want an error", text, got, WithoutDays(text))
		}
	}
}

package cli

import (
	"testing"
	"time"
)

func TestDuration(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-time.Second: "0s", 0: "0s", 900 * time.Millisecond: "0s", 59 * time.Second: "59s", time.Minute: "1m",
		192 * time.Second:       "3m12s",
		time.Hour + time.Second: "1h", 50*time.Hour + 3*time.Minute: "2d2h", 312 * 24 * time.Hour: "10mo12d",
		800 * 24 * time.Hour: "2y2mo",
	} {
		if got := Duration(d); got != want {
			t.Errorf("%s is written %q, want %q", time.Duration(d), got, want)
		}
	}
}

func TestMiBShare(t *testing.T) {
	for _, c := range []struct {
		used, total int64
		want        string
	}{{0, 512, "0/512 MiB"}, {512, 7885, "0.5/7.7 GiB"}, {8192, 8192, "8/8 GiB"}, {10, 8192, "0/8 GiB"}} {
		if got := MiBShare(c.used, c.total); got != c.want {
			t.Errorf("%d of %d MiB is written %q, want %q", c.used, c.total, got, c.want)
		}
	}
}

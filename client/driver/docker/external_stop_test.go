package docker

import (
	"testing"
)

func TestIsStopSignal(t *testing.T) {
	for _, c := range []struct {
		number, stopSignal string
		want               bool
	}{
		{"15", "", true}, {"9", "", true}, {"1", "", false}, {"10", "SIGTERM", false}, {"28", "SIGWINCH", true},
		{"28", "winch", true}, {"10", "10", true}, {"", "", false}, {"37", "SIGRTMIN+3", false},
	} {
		if got := isStopSignal(c.number, c.stopSignal); got != c.want {
			t.Errorf("signal %s to a container with the stop signal %q: %v, want %v", c.number, c.stopSignal, got,
				c.want)
		}
	}
}

package wait

import (
	"strings"
	"testing"
)

func TestLongStartErrorIsPrintedOnce(t *testing.T) {
	pull := "start failed: " + strings.Repeat("no registry ", 12)
	other := "start failed: " + strings.Repeat("no program ", 12)
	e := startErrors{}
	for _, step := range [][2]string{
		{pull + "port 1", pull + "port 1"}, {pull + "port 22", "start failed: see the error above"}, {other, other},
	} {
		e.collect([]instanceLine{{note: step[0], failedStart: true}})
		if got := e.abridge("web[0]: " + step[0]); got != "web[0]: "+step[1] {
			t.Errorf("got %q, want %q", got, step[1])
		}
	}
}

package runner

import (
	"strings"
	"testing"
	"time"

	"cube/client/core/instance"
)

func TestTimersIgnoreTheWallClock(t *testing.T) {
	var r Loop
	r.WakeAt(&instance.Allocation{}, time.Now().Add(time.Minute).Round(0))
	if at := r.timers[0].at.String(); !strings.Contains(at, " m=") {
		t.Errorf("the timer for %s has no monotonic reading", at)
	}
}

package wait

import (
	"strings"
	"testing"
	"time"
)

func TestPlainScreenThrottlesPullsButNotChecks(t *testing.T) {
	for phase, wanted := range map[string]bool{"preparing": false, "running": true} {
		var out strings.Builder
		screen := plainScreen{out: &out, now: func() time.Time { return time.Time{} }, last: map[string]printedLine{}}
		for _, note := range []string{"first", "second"} {
			screen.show([]instanceLine{{name: "web[0]", id: "1234", phase: phase, note: note}})
		}
		if strings.Contains(out.String(), "second") != wanted {
			t.Errorf("while %s, got:\n%s", phase, &out)
		}
	}
}

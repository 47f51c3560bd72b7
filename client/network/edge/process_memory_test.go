package edge

import (
	"os"
	"testing"

	"cube/internal/lib/priority"
)

func TestOnlyAnOutgrownEdgeDiesFirst(t *testing.T) {
	g := newMemoryGuard(1 << 30)
	defer g.scoreFile.Close()
	g.tuneGC = false
	inherited := priority.Score(os.Getpid())
	for _, step := range []struct {
		neededMiB int64
		want      int
	}{{10, inherited}, {100, inherited}, {200, priority.Expendable}, {100, inherited}} {
		g.adjust(step.neededMiB << 20)
		if got := priority.Score(os.Getpid()); got != step.want {
			t.Errorf("with %d MiB, the score is %d, want %d", step.neededMiB, got, step.want)
		}
	}
}

package logsearch

import (
	"testing"

	"cube/internal/lib/share"
)

func TestSearchesFitTheMachine(t *testing.T) {
	for memory, want := range map[int64]int64{256 << 20: 1, 1 << 30: 2, 64 << 30: maxSearchesPerCaller} {
		var searches share.Pool
		rule := searchRule(memory)
		for range 10 {
			searches.Take("eve", 1, rule)
		}
		if got := searches.Total(); got != want {
			t.Errorf("with %d MiB, one caller has %d searches, want %d", memory>>20, got, want)
		}
		if !searches.Take("ada", 1, rule) {
			t.Errorf("with %d MiB, another caller can't search", memory>>20)
		}
	}
}

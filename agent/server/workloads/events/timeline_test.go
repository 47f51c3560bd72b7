package events

import (
	"slices"
	"testing"

	"cube/fsm/timeline"
	"cube/internal/model"
)

// TestCausesComeFirst checks the order of the timeline after each event of a rolling update.
func TestCausesComeFirst(t *testing.T) {
	for _, steps := range [][]model.EventType{
		{model.EventStopping, model.EventTerminated},
		{model.EventPlaced, model.EventStarted, model.EventHealthy},
	} {
		table := timeline.New()
		for n := range 3 * len(steps) {
			table.Record([]model.Event{{Type: steps[n%len(steps)], At: int64(n), Job: "web", Task: "web",
				Slot: uint32(n / len(steps))}})
			var types []model.EventType
			var times []int64
			for _, e := range causesFirst(table.EntriesOfJob("web")) {
				types = append(types, e.Type)
				times = append(times, e.At)
			}
			if want := steps[:min(n+1, len(steps))]; !slices.Equal(types, want) || !slices.IsSorted(times) {
				t.Errorf("after %d events: got %v at %v, want %v", n+1, types, times, want)
			}
		}
	}
}

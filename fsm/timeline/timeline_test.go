package timeline

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/api/wording"
	"cube/internal/model"
)

func restarted(slot uint32, at time.Duration, why string) model.Event {
	return model.Event{Type: model.EventRestarted, Index: uint64(at/time.Second) + 1, At: int64(at), Job: "web",
		Task: "web", Slot: slot, Node: fmt.Sprintf("n%02d", slot), Detail: api.Reason(why)}
}

func (t *Table) lines(job string) []string {
	var out []string
	for _, m := range t.EntriesOfJob(job) {
		out = append(out, wording.Event(m, model.NewIDText("c1"), func(id string) string { return id }).Text)
	}
	return out
}

// TestSimilarEventsShareARow checks that similar events share a row, even if other events happen in between. A long gap
// starts a new row.
func TestSimilarEventsShareARow(t *testing.T) {
	tab := New()
	for i := range 20 {
		at := time.Duration(i) * 30 * time.Second
		tab.Record([]model.Event{restarted(1, at, "exit code 1"), restarted(2, at, "out of memory"),
			restarted(3, at, "exit code 1")})
	}
	tab.Record([]model.Event{restarted(1, time.Hour, "exit code 1")})
	before := tab.Copy()
	tab.Record([]model.Event{{Type: model.EventStopped, Job: "web", At: int64(time.Hour), By: "ada"},
		{Type: model.EventEvalCreated, Job: "web"}, {Type: model.EventDown, Node: "n1"}})
	want := []string{
		"web[2] restarted 20 times in 9m30s: out of memory", "web[1,3] restarted 40 times in 9m30s: exit code 1",
		"web[1] restarted: exit code 1",
	}
	slices.Sort(want)
	got := before.lines("web")
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if all := tab.lines("web"); len(all) != 4 || all[3] != "job stopped by ada" || before.Len() != 3 {
		t.Errorf("%q; the copy has %d rows", all, before.Len())
	}
	tab.Delete("web")
	if tab.Len() != 0 || len(before.EntriesOfJob("web")) != 3 {
		t.Errorf("%d rows are left, the copy has %d", tab.Len(), len(before.EntriesOfJob("web")))
	}
}

func TestLongListsAreCounted(t *testing.T) {
	tab := New()
	var events []model.Event
	for slot := range uint32(1000) {
		events = append(events, model.Event{Type: model.EventPlaced, Job: "web", Task: "web", Slot: slot * 2,
			Node: fmt.Sprintf("n%03d", slot), Version: 3, Cause: api.CauseRegister, By: "ada"})
	}
	tab.Record(events)
	tab.Record(events[:5])
	want := []string{"1005 instances of web placed on more than 8 nodes: version 3"}
	if got := tab.lines("web"); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestSlots checks that slots are listed as ranges, regardless of their order, unless there are too many ranges.
func TestSlots(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var m model.TimelineEntry
		set := map[uint32]bool{}
		for _, s := range rapid.SliceOf(rapid.Uint32Range(0, 30)).Draw(t, "slots") {
			addSlots(&m, api.Span{From: s, To: s})
			set[s] = true
		}
		var want []api.Span
		for s := range uint32(31) {
			if !set[s] {
				continue
			}
			if last := len(want) - 1; last >= 0 && want[last].To+1 == s {
				want[last].To = s
			} else {
				want = append(want, api.Span{From: s, To: s})
			}
		}
		if m.Incomplete == 0 && !slices.Equal(m.Slots, want) {
			t.Fatalf("%v, want %v", m.Slots, want)
		}
		if len(m.Slots) > maxListed || (m.Incomplete == 0 && len(want) > maxListed) {
			t.Fatalf("listed %d of %d ranges", len(m.Slots), len(want))
		}
	})
}

// TestBounds checks that the oldest rows are dropped, and that Load accepts the rows that Scan returned.
func TestBounds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tab := New()
		at := time.Duration(0)
		for range rapid.IntRange(1, 60).Draw(t, "entries") {
			var events []model.Event
			for range rapid.IntRange(0, 8).Draw(t, "events") {
				e := restarted(rapid.Uint32Range(0, 20).Draw(t, "slot"), at,
					rapid.SampledFrom([]string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"}).Draw(t, "why"))
				e.Job = rapid.SampledFrom([]string{"web", "db"}).Draw(t, "job")
				events = append(events, e)
			}
			tab.Record(events)
			at += rapid.SampledFrom([]time.Duration{time.Second, time.Hour}).Draw(t, "pause")
		}
		again := New()
		tab.Scan(func(number uint64, m *model.TimelineEntry) bool {
			if !again.Load(number, m) {
				t.Fatalf("Load rejected row %d of %s", number, m.Job)
			}
			if again.Load(number, m) {
				t.Fatalf("Load accepted row %d of %s twice", number, m.Job)
			}
			return true
		})
		for _, job := range []string{"db", "web"} {
			rows := tab.EntriesOfJob(job)
			if len(rows) > MaxEntries || !slices.Equal(rows, again.EntriesOfJob(job)) {
				t.Fatalf("%d rows of %s, %d again", len(rows), job, len(again.EntriesOfJob(job)))
			}
			for i := 1; i < len(rows); i++ {
				if rows[i].At < rows[i-1].At {
					t.Fatalf("the rows of %s are out of order", job)
				}
			}
		}
		again.Record([]model.Event{restarted(1, at, "once more")})
		tab.Record([]model.Event{restarted(1, at, "once more")})
		if !slices.Equal(again.lines("web"), tab.lines("web")) {
			t.Fatalf("the restored table diverges from the original")
		}
	})
}

func TestCountDoesNotWrapAround(t *testing.T) {
	e := model.Event{Type: model.EventRestarted, Job: "web", Task: "web", Times: 1 << 31}
	if got := Merge([]model.Event{e, e}); len(got) != 1 || got[0].Count != math.MaxInt32 {
		t.Errorf("got %+v", got)
	}
}

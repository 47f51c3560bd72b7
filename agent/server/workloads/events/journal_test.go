package events

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

// testJournal returns an empty journal. Limits that are zero use the defaults.
func testJournal(l journalLimits) *journal {
	d := defaultJournalLimits()
	l = journalLimits{cmp.Or(l.events, d.events), cmp.Or(l.bytes, d.bytes), cmp.Or(l.readers, d.readers)}
	return newJournal(l, func() *fsm.Snapshot { return fsm.New().Snapshot() })
}

func startedEvent(index uint64, job string, slot uint32) model.Event {
	return model.Event{Type: model.EventStarted, Index: index, Job: job, Task: job, Slot: slot, Node: "n1"}
}

// fillJournal applies log entries that each contain the given number of events.
func fillJournal(j *journal, from, to uint64, each int) {
	for index := from; index <= to; index++ {
		var events []model.Event
		for slot := range each {
			events = append(events, startedEvent(index, "web", uint32(slot)))
		}
		j.Applied(index, events)
	}
}

// readJournal returns the events for a request that does not follow the journal.
func readJournal(t *testing.T, j *journal, r api.EventRequest) (lines []string, index uint64, err error) {
	t.Helper()
	err = j.Events(asOwner(), r, func(b api.EventBatch) error {
		if b.Index < index {
			t.Fatalf("a batch up to %d comes after one up to %d", b.Index, index)
		}
		index = b.Index
		for _, e := range b.Events {
			lines = append(lines, fmt.Sprintf("%d %s", e.Index, e.Text))
		}
		return nil
	})
	return lines, index, err
}

func eventsAfter(index uint64) api.EventRequest { return api.EventRequest{After: &index} }

// TestJournalLimits checks that the oldest events are dropped, and that a request for them fails.
func TestJournalLimits(t *testing.T) {
	j := testJournal(journalLimits{events: 10, bytes: 1 << 20})
	fillJournal(j, 1, 4, 3)
	lines, index, err := readJournal(t, j, eventsAfter(1))
	if err != nil || len(lines) != 9 || lines[0] != "2 web[0] started on n1" || lines[8] != "4 web[2] started on n1" ||
		index != 4 {
		t.Errorf("%q up to %d, %v", lines, index, err)
	}
	if _, _, err := readJournal(t, j, eventsAfter(0)); api.CodeOf(err) != api.CodeTooOld ||
		!strings.Contains(err.Error(), "events up to index 1 are no longer available") {
		t.Errorf("events after 0: %v", err)
	}
	if lines, _, err := readJournal(t, j, api.EventRequest{Tail: -1}); err != nil || len(lines) != 9 {
		t.Errorf("all events: %q, %v", lines, err)
	}
	if lines, _, err := readJournal(t, j, api.EventRequest{Tail: 2}); err != nil ||
		!slices.Equal(lines, []string{"4 web[0] started on n1", "4 web[1] started on n1", "4 web[2] started on n1"}) {
		t.Errorf("the last two events and those of the same entry: %q, %v", lines, err)
	}
	if lines, index, err := readJournal(t, j, api.EventRequest{}); err != nil || len(lines) != 0 || index != 4 {
		t.Errorf("no old events: %q up to %d, %v", lines, index, err)
	}
	if lines, index, err := readJournal(t, j, eventsAfter(9)); err != nil || len(lines) != 0 || index != 9 {
		t.Errorf("events after an index that this server has not reached: %q up to %d, %v", lines, index, err)
	}

	long := startedEvent(5, "web", 0)
	long.Detail = api.Reason(strings.Repeat("x", 1000))
	small := testJournal(journalLimits{events: 100, bytes: 5000})
	for index := range uint64(20) {
		long.Index = index + 1
		small.Applied(index+1, []model.Event{long})
	}
	if lines, _, _ := readJournal(t, small, api.EventRequest{Tail: -1}); len(lines) != 4 || small.bytes > 5000 {
		t.Errorf("%d events of 1,000 bytes are kept in 5,000 bytes, using %d", len(lines), small.bytes)
	}

	j.Restored(100)
	if _, _, err := readJournal(t, j, eventsAfter(99)); api.CodeOf(err) != api.CodeTooOld {
		t.Errorf("events before a restored snapshot: %v", err)
	}
	j.Applied(101, []model.Event{startedEvent(101, "web", 0)})
	if lines, _, err := readJournal(t, j, eventsAfter(100)); err != nil || len(lines) != 1 {
		t.Errorf("events after a restored snapshot: %q, %v", lines, err)
	}
}

// TestEventFilters checks that events can be selected by topic, job and node.
func TestEventFilters(t *testing.T) {
	j := testJournal(journalLimits{})
	j.Applied(1, []model.Event{startedEvent(1, "web", 0), {Type: model.EventDown, Index: 1, Node: "n1"},
		{Type: model.EventStopped, Index: 1, Job: "db"}, {Type: model.EventEvalCreated, Index: 1, Job: "db"}})
	for _, c := range []struct {
		r    api.EventRequest
		want int
	}{
		{api.EventRequest{}, 4}, {api.EventRequest{Job: "db"}, 2}, {api.EventRequest{Node: "n1"}, 2},
		{api.EventRequest{Job: "none"}, 0},
		{api.EventRequest{Topics: []api.Topic{api.TopicJob, api.TopicNode}}, 2},
		{api.EventRequest{Topics: []api.Topic{api.TopicEvaluation}, Job: "web"}, 0},
	} {
		c.r.Tail = -1
		if lines, index, err := readJournal(t, j, c.r); err != nil || len(lines) != c.want || index != 1 {
			t.Errorf("%+v gives %q up to %d, %v", c.r, lines, index, err)
		}
	}
	_, _, err := readJournal(t, j, api.EventRequest{Topics: []api.Topic{"deploy"}})
	if api.CodeOf(err) != api.CodeInvalid {
		t.Errorf("unknown topic: %v", err)
	}
}

// TestFollowEvents checks that events are delivered immediately, and that an empty batch is sent after a period without
// events.
func TestFollowEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := testJournal(journalLimits{readers: 1})
		ctx, stop := context.WithCancel(asOwner())
		var mu sync.Mutex
		var got []api.EventBatch
		ended := make(chan error, 1)
		go func() {
			ended <- j.Events(ctx, api.EventRequest{Follow: true, Job: "web"}, func(b api.EventBatch) error {
				mu.Lock()
				defer mu.Unlock()
				got = append(got, b)
				return nil
			})
		}()
		expect := func(batches int, index uint64, events int) {
			t.Helper()
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			if len(got) != batches || got[batches-1].Index != index || len(got[batches-1].Events) != events {
				t.Fatalf("%d batches, want %d, the last up to %d with %d: %+v", len(got), batches, index, events, got)
			}
		}
		expect(1, 0, 0)
		fillJournal(j, 1, 1, 2)
		expect(2, 1, 2)
		j.Applied(2, []model.Event{startedEvent(2, "db", 0)})
		expect(2, 1, 2)
		time.Sleep(api.EventHeartbeat)
		expect(3, 2, 0)
		if err := j.Events(asOwner(), api.EventRequest{}, nil); api.CodeOf(err) != api.CodeBusy {
			t.Errorf("a second reader: %v", err)
		}
		stop()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("after the context ended: %v", err)
		}
		if _, _, err := readJournal(t, j, api.EventRequest{}); err != nil {
			t.Errorf("a reader after the first one left: %v", err)
		}
	})
}

// TestSlowEventReader checks that a reader that missed events gets an error. It must have received all events up to the
// index in the error.
func TestSlowEventReader(t *testing.T) {
	j := testJournal(journalLimits{events: 600})
	fillJournal(j, 1, 300, 2)
	var last uint64
	batches := 0
	from := uint64(0)
	err := j.Events(asOwner(), api.EventRequest{After: &from, Follow: true}, func(b api.EventBatch) error {
		batches++
		last = b.Index
		fillJournal(j, j.latest+1, j.latest+1000, 2)
		return nil
	})
	if api.CodeOf(err) != api.CodeTooOld || !strings.Contains(err.Error(),
		fmt.Sprintf("fell behind: some events after index %d are", last)) || batches != 1 ||
		last != 128 {
		t.Errorf("after %d batches up to %d: %v", batches, last, err)
	}
}

// TestEventsArriveOnce checks that a reader that continues where it stopped gets each event exactly once, in order.
func TestEventsArriveOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		j := testJournal(journalLimits{events: rapid.IntRange(50, 5000).Draw(t, "limit")})
		var want []model.Event
		index, at := uint64(0), uint64(0)
		var got []model.Event
		keep := func(e *model.Event) bool { return e.Slot%3 == 0 }
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			var events []model.Event
			index += rapid.Uint64Range(1, 3).Draw(t, "entries")
			for slot := range rapid.SampledFrom([]int{0, 1, 5, 300, 3000}).Draw(t, "events") {
				e := startedEvent(index, "web", uint32(slot))
				events = append(events, e)
				if keep(&e) {
					want = append(want, e)
				}
			}
			j.Applied(index, events)
			if !rapid.Bool().Draw(t, "read") {
				continue
			}
			for {
				some, upTo, err := j.read(at, keep)
				if err != nil {
					if at >= j.evictedIndex {
						t.Fatalf("reading after %d fails, but the journal has those events: %v", at, err)
					}
					at = j.evictedIndex // continue after the missed events
					got = slices.DeleteFunc(slices.Clone(want), func(e model.Event) bool { return e.Index > at })
					continue
				}
				got = append(got, some...)
				if upTo < at {
					t.Fatalf("the index goes back from %d to %d", at, upTo)
				}
				at = upTo
				if at >= index {
					break
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("read %d of %d events up to index %d", len(got), len(want), at)
			}
		}
		sum := 0
		for i := range j.n {
			sum += eventBytes(j.nthOldest(i))
		}
		if sum != j.bytes || j.n > j.limits.events || len(j.ring) > j.limits.events {
			t.Fatalf("%d events: the counter says %d bytes, but they take %d", j.n, j.bytes, sum)
		}
	})
}

// asOwner returns the context of a request by root on a server.
func asOwner() context.Context { return api.WithCaller(context.Background(), api.Caller{Owner: true}) }

func TestNamespaceKeepsItsLatestEvents(t *testing.T) {
	j := testJournal(journalLimits{events: 10})
	for i := range uint64(300) {
		j.Applied(i+1, []model.Event{startedEvent(i+1, "shop:db", 0)})
	}
	fillJournal(j, 301, 400, 5)
	j.Applied(401, []model.Event{startedEvent(401, "shop:db", 0)})
	for tail, want := range map[int]int{-1: keptPerNamespace, 0: 0, 1: 1, 3: 3} {
		lines, _, err := readJournal(t, j, api.EventRequest{Namespace: "shop", Tail: tail})
		if err != nil || len(lines) != want || (want > 1 && !strings.HasPrefix(lines[want-2], "300 ")) {
			t.Errorf("tail %d: got %q, %v", tail, lines, err)
		}
	}
}

package events

import (
	"context"
	"slices"
	"sort"
	"sync"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	// eventSize is the size of an event in bytes, excluding its text. Names aren't counted because they are shared with
	// the state.
	eventSize = 168
	// eventBatch is a soft limit on the number of events per batch. Events from the same log entry are never split
	// across batches.
	eventBatch = 256
	// eventScan is the number of events that a reader scans before releasing the lock.
	eventScan = 1024
)

// journal is an in-memory ring buffer of recent events. It implements fsm.Observer and is safe for concurrent use.
// Events that need to be retained longer are stored in the job timelines (see fsm/timeline).
type journal struct {
	limits   journalLimits
	snapshot func() *fsm.Snapshot
	appended signal.Broadcast

	mu           sync.Mutex // guards the fields below
	ring         []model.Event
	first        int    // position of the oldest event
	n            int    // number of events
	bytes        int    // total size of the buffered events
	evictedIndex uint64 // events up to this index may have been evicted
	latest       uint64 // last applied index
	tails        namespaceTails
	readers      int
	readersOf    map[string]int // by api.Permissions.Who
}

// newJournal returns an empty journal. The snapshot callback provides the state used to look up names.
func newJournal(limits journalLimits, snapshot func() *fsm.Snapshot) *journal {
	return &journal{limits: limits, snapshot: snapshot, tails: namespaceTails{}, readersOf: map[string]int{}}
}

// Applied implements fsm.Observer.
func (j *journal) Applied(index uint64, events []model.Event) {
	j.mu.Lock()
	j.latest = index
	j.tails.add(events)
	for i := range events {
		j.push(&events[i])
	}
	j.mu.Unlock()
	j.appended.Notify()
}

// Restored implements fsm.Observer.
func (j *journal) Restored(index uint64) {
	j.mu.Lock()
	clear(j.ring)
	clear(j.tails)
	j.first = 0
	j.n = 0
	j.bytes = 0
	j.evictedIndex = index
	j.latest = index
	j.mu.Unlock()
	j.appended.Notify()
}

func (j *journal) push(e *model.Event) {
	for j.n > 0 && (j.n == j.limits.events || j.bytes+eventBytes(e) > j.limits.bytes) {
		oldest := j.nthOldest(0)
		j.evictedIndex = oldest.Index
		j.bytes -= eventBytes(oldest)
		*oldest = model.Event{}
		j.first = (j.first + 1) % len(j.ring)
		j.n--
	}
	if j.n == len(j.ring) {
		const minCapacity = 64
		bigger := make([]model.Event, min(max(minCapacity, 2*j.n), j.limits.events))
		for i := range j.n {
			bigger[i] = *j.nthOldest(i)
		}
		j.ring, j.first = bigger, 0
	}
	*j.nthOldest(j.n) = *e
	j.n++
	j.bytes += eventBytes(e)
}

func eventBytes(e *model.Event) int { return eventSize + len(e.Detail) + len(e.By) }

// nthOldest returns the i-th oldest event.
func (j *journal) nthOldest(i int) *model.Event { return &j.ring[(j.first+i)%len(j.ring)] }

// read returns the matching events after the given index, along with the last index it scanned. Events from the same
// log entry are always returned together.
func (j *journal) read(after uint64, match func(*model.Event) bool) (out []model.Event, upTo uint64, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if after < j.evictedIndex {
		return nil, 0, api.Errorf(api.CodeTooOld,
			"events up to index %d are no longer available. Resume after that index or fetch the current state",
			j.evictedIndex)
	}
	begin := sort.Search(j.n, func(i int) bool { return j.nthOldest(i).Index > after })
	for i := begin; i < j.n; i++ {
		e := j.nthOldest(i)
		limitReached := len(out) >= eventBatch || i-begin >= eventScan
		if limitReached && e.Index != upTo {
			return out, upTo, nil
		}
		upTo = e.Index
		if match(e) {
			out = append(out, *e)
		}
	}
	return out, max(after, j.latest), nil
}

// tailIndex returns the starting index for reading the last n matching events. If n is negative or there aren't enough
// events, the result covers the whole buffer.
func (j *journal) tailIndex(n int, match func(*model.Event) bool) uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case n < 0:
		return j.evictedIndex
	case n == 0:
		return j.latest
	}
	for i := j.n - 1; i >= 0; i-- {
		if match(j.nthOldest(i)) {
			n--
			if n == 0 {
				return max(j.evictedIndex, j.nthOldest(i).Index-1)
			}
		}
	}
	return j.evictedIndex
}

// filter returns a predicate that matches the events selected by the request.
func (j *journal) filter(p *api.Permissions, r *api.EventRequest) (func(*model.Event) bool, error) {
	for _, t := range r.Topics {
		if !slices.Contains(api.Topics(), t) {
			return nil, api.Errorf(api.CodeInvalid, "unknown topic %.40q: must be one of %v", t, api.Topics())
		}
	}
	return func(e *model.Event) bool {
		switch {
		case r.Job != "" && e.Job != r.Job:
			return false
		case r.Node != "" && e.Node != r.Node:
			return false
		case r.Namespace != "" && e.Job != "" && api.NamespaceOf(e.Job) != r.Namespace:
			return false
		case len(r.Topics) > 0 && !slices.Contains(r.Topics, e.Type.Topic()):
			return false
		}
		return seesEvent(p, e)
	}, nil
}

// Events is like api.Events.Events, but r.Node must be a full ID.
func (j *journal) Events(ctx context.Context, r api.EventRequest, send func(api.EventBatch) error) error {
	p := api.PermissionsFrom(ctx)
	match, err := j.filter(p, &r)
	if err != nil {
		return err
	}
	pause, release, err := j.admit(ctx, p)
	if err != nil {
		return err
	}
	defer release()
	after, evicted := j.start(p, &r, match)
	heartbeatTimer := time.NewTimer(api.EventHeartbeat)
	defer heartbeatTimer.Stop()
	heartbeatDue := true // Send the first batch even if it is empty.
	for first := true; ; first = false {
		appended := j.appended.Wait() // subscribe before reading so that no event is missed
		events, upTo, err := j.read(after, match)
		switch {
		case err != nil && !first:
			return api.Errorf(api.CodeTooOld,
				"the subscriber fell behind: some events after index %d are no longer available", after)
		case err != nil:
			return err
		}
		if first {
			events = append(evicted, events...)
		}
		more := upTo > after && !j.isCaughtUp(upTo)
		after = upTo
		if heartbeatDue || len(events) > 0 {
			if err := send(api.EventBatch{Index: upTo, Events: j.views(events)}); err != nil {
				return err
			}
			heartbeatDue = false
			heartbeatTimer.Reset(api.EventHeartbeat)
		}
		if !more && !r.Follow {
			return nil
		}
		if len(events) > 0 || !more {
			pause()
		}
		if more {
			continue
		}
		select {
		case <-appended:
		case <-heartbeatTimer.C:
			heartbeatDue = true
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// start returns the index after which a reader begins, and the evicted events to send first. A reader of the whole
// cluster gets no evicted events. Only some of them are kept, and the reader would take those for the full history.
func (j *journal) start(p *api.Permissions, r *api.EventRequest, match func(*model.Event) bool) (uint64,
	[]model.Event) {
	if r.After != nil {
		return *r.After, nil
	}
	after := j.tailIndex(r.Tail, match)
	wholeCluster := r.Job == "" && r.Namespace == ""
	if wholeCluster && p.SeesAll() {
		return after, nil
	}
	return after, j.evictedTail(r.Tail, after, match)
}

// isCaughtUp reports whether a reader at the given index has seen all events.
func (j *journal) isCaughtUp(index uint64) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return index >= j.latest
}

func (j *journal) views(events []model.Event) []*api.EventView {
	s := j.snapshot()
	out := make([]*api.EventView, len(events))
	for i := range events {
		m := events[i].TimelineEntry()
		out[i] = wording.Event(&m, s.Text(), s.NodeName)
	}
	return out
}

const (
	// maxReadersPerCaller keeps one user or token from exhausting all streams. It doesn't apply to owners.
	maxReadersPerCaller = 16
	// pacedInterval allows a paced reader about 1,000 events a second; see WithPacedEvents.
	pacedInterval = 250 * time.Millisecond
)

// journalLimits bounds a journal's size and reader count.
type journalLimits struct{ events, bytes, readers int }

func defaultJournalLimits() journalLimits {
	return journalLimits{
		// A full buffer takes up 5 MiB. It holds about an hour of events in a busy cluster, but only about a second's
		// worth when a million instances are being placed.
		events:  32 << 10,
		bytes:   8 << 20, // This limit includes the event text.
		readers: 64,      // Keep this limit low, because every log entry wakes every reader.
	}
}

type pacedEventsKey struct{}

// WithPacedEvents returns a context for event streams that are displayed to users, such as those of the web UI. Such a
// stream gets at most one batch per pacedInterval, so its cost is bounded even in a busy cluster. It therefore doesn't
// count toward the reader limits. The caller must limit the number of these streams.
func WithPacedEvents(ctx context.Context) context.Context {
	return context.WithValue(ctx, pacedEventsKey{}, true)
}

// admit registers a reader, which must call pause after each batch and release at the end.
func (j *journal) admit(ctx context.Context, p *api.Permissions) (pause, release func(), err error) {
	if ctx.Value(pacedEventsKey{}) != nil {
		return func() { signal.Pause(ctx, pacedInterval) }, func() {}, nil
	}
	return func() {}, func() { j.removeReader(p) }, j.addReader(p)
}

func (j *journal) addReader(p *api.Permissions) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.readers >= j.limits.readers {
		return api.Errorf(api.CodeBusy,
			"too many event subscribers on this server (%d): try another server", j.readers)
	}
	if !p.Owner && j.readersOf[p.Who] >= maxReadersPerCaller {
		return api.Errorf(api.CodeBusy, "%s already has %d event streams on this server: close a stream first",
			p.Who, maxReadersPerCaller)
	}
	j.readers++
	j.readersOf[p.Who]++
	return nil
}

func (j *journal) removeReader(p *api.Permissions) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.readers--
	j.readersOf[p.Who]--
	if j.readersOf[p.Who] == 0 {
		delete(j.readersOf, p.Who)
	}
}

func seesEvent(p *api.Permissions, e *model.Event) bool {
	switch {
	case p.SeesAll():
		return true
	case e.Job != "":
		return p.Sees(e.Job)
	}
	return e.Type.Topic() == api.TopicNode &&
		!reason.Has(e.Detail, reason.VolumeAdded, reason.VolumeChanged, reason.VolumeRemoved)
}

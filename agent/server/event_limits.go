package server

import (
	"context"
	"time"

	"cube/api"
	"cube/internal/signal"
)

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
	if j.readersOf[p.Who]--; j.readersOf[p.Who] == 0 {
		delete(j.readersOf, p.Who)
	}
}

package clock

import (
	"slices"
	"time"
)

// readings holds what the voters' machine clocks showed at one moment.
type readings struct {
	at     time.Time   // that moment, from time.Now
	own    time.Time   // this machine's clock
	times  []time.Time // sorted; includes own
	quorum int
}

func (r *readings) add(t time.Time) {
	r.times = append(r.times, t)
	slices.SortFunc(r.times, time.Time.Compare)
}

func (r *readings) enough() bool { return len(r.times) >= r.quorum }

// bounds returns the range in which the right time lies. A majority of the voters' clocks show earliest or later, and a
// majority show latest or earlier. If an odd number of voters have all answered, both are the median. There must be
// enough readings.
func (r *readings) bounds() (earliest, latest time.Time) {
	return r.times[len(r.times)-r.quorum], r.times[r.quorum-1]
}

// decided reports whether more readings could make no difference.
func (r *readings) decided() bool { return r.enough() && withinReadError(r.bounds()) }

// correct returns t, unless a majority says that it is earlier or later than that. It prefers this machine's clock if
// that is close, because reading it involves no network delay. There must be enough readings.
func (r *readings) correct(t time.Time) time.Time {
	earliest, latest := r.bounds()
	switch {
	case t.Before(earliest):
		t = earliest
	case t.After(latest):
		t = latest
	}
	if withinReadError(t, r.own) {
		return r.own
	}
	return t
}

// initial returns the time for a leader that only knows the time of the last log entry. If the voters disagree, it
// takes the earliest clock that could be right, because a time that is too early deletes nothing.
func (r *readings) initial(lastEntry time.Time) time.Time {
	for _, t := range r.times {
		if lastEntry.Sub(t) <= maxStateAhead {
			return r.correct(t)
		}
	}
	return r.correct(lastEntry)
}

// withinReadError reports whether two times differ by no more than the error of reading them over the network.
func withinReadError(a, b time.Time) bool { return a.Sub(b).Abs() <= readTimeout/2 }

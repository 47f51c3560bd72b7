package fsm

import (
	"slices"
	"time"

	"cube/api"
)

// RewindClock sets the state's time back after the servers' clocks were ahead. No other command moves it backward.
//
// It also moves the times that deadlines and schedules are counted from. Otherwise, they would wait until the real time
// reaches the wrong one. Records of the past, such as the audit log, keep their times.
type RewindClock struct {
	To int64 // Unix nanoseconds
}

// rewind maps the wrong times to the right ones.
type rewind struct{ from, to int64 }

// nanos corrects the time of a past event. Times that now lie in the future are squeezed into the next second. They
// keep their order, because the scheduler asks which of two things happened first.
func (r rewind) nanos(t int64) int64 {
	// One millisecond becomes one nanosecond, so about eleven days fit into the second.
	const squeeze = 1_000_000
	squeezedAge := (r.from - t) / squeeze
	return min(t, r.to+max(0, int64(time.Second)-squeezedAge))
}

// past is like nanos, but corrects times in place. It reports whether it changed any.
func (r rewind) past(times ...*time.Time) (changed bool) {
	for _, t := range times {
		if t.After(time.Unix(0, r.to)) {
			*t = time.Unix(0, r.nanos(t.UnixNano())).UTC()
			changed = true
		}
	}
	return changed
}

// period corrects the start of a period, and moves its end by as much.
func (r rewind) period(start, end *time.Time) (changed bool) {
	length := end.Sub(*start)
	changed = r.past(start)
	if changed && !end.IsZero() {
		*end = start.Add(length)
	}
	return changed
}

// deadline corrects a deadline so that it has as much time left as before. Zero stays zero.
func (r rewind) deadline(t int64) int64 { return max(0, t-r.from+r.nanos(r.from)) }

func (b *RewindClock) apply(s *state, _ string) Result {
	if b.To >= s.now {
		return s.done()
	}
	r := rewind{from: s.now, to: b.To}
	s.now = r.nanos(s.now)
	s.timeline.Retime(r.nanos)
	s.rewindAllocations(r)
	s.rewindJobs(r)
	s.rewindNodes(r)
	s.rewindImages(r)
	s.rewindAddresses(r)
	s.rewindAccess(r)
	s.rewindACME(r)
	s.rewindVolumeBackups(r)
	s.rewindNotifications(r)
	s.rewindProblems(r)
	s.rewindPreviews()
	return s.done()
}

// cloned returns a copy of *p, or nil.
func cloned[T any](p *T) *T {
	if p == nil {
		return nil
	}
	return new(*p)
}

func (s *state) rewindAllocations(r rewind) {
	s.allocations.rows.Copy().Scan(func(a allocation) bool {
		if a.modifiedAt > r.to {
			a.createdAt = r.nanos(a.createdAt)
			a.modifiedAt = r.nanos(a.modifiedAt)
			a.reloadedAt = r.nanos(a.reloadedAt)
			a.progressAt = r.nanos(a.progressAt)
			s.allocations.rows.Set(a)
		}
		return true
	})
	for _, t := range s.allocations.trackers.Items() {
		t.Since = r.nanos(t.Since)
		s.allocations.trackers.Set(t)
	}
	for _, q := range s.ports.quarantine.Items() {
		s.ports.expiry.Delete(q)
		q.until = r.deadline(q.until)
		s.ports.quarantine.Set(q)
		s.ports.expiry.Set(q)
	}
}

func (s *state) rewindJobs(r rewind) {
	for old := range s.snapshot().Jobs() {
		row, j := s.jobs.get(old.Name), *old
		times := []*time.Time{&j.SubmittedAt, &j.ReleasedAt, &j.Run.DequeuedAt}
		j.Launched = cloned(j.Launched)
		if j.Launched != nil {
			times = append(times, &j.Launched.Time, &j.Launched.BlockedSince)
		}
		j.Scaled = cloned(j.Scaled)
		if j.Scaled != nil {
			times = append(times, &j.Scaled.At)
		}
		if r.past(times...) {
			row = s.replaceVersion(row, 0, &j)
		}
		d := cloned(s.deployments.Newest(j.Name))
		if d != nil && r.past(&d.Since, &d.ProgressAt, &d.CreatedAt, &d.ModifiedAt) {
			s.deployments.Set(d)
		}
		if e := s.evaluations.get(s.counters(row.handle).open); e != nil && !e.WakeAt.IsZero() {
			s.evaluate(row, e.Cause, e.Node, nil)
		}
	}
}

func (s *state) rewindNodes(r rewind) {
	for old := range s.snapshot().Nodes() {
		n := *old
		changed := r.past(&n.StatusAt, &n.EligibilityAt, &n.RebootedAt)
		n.Disconnection = cloned(n.Disconnection)
		if n.Disconnection != nil {
			changed = r.past(&n.Disconnection.Since, &n.Disconnection.Until) || changed
		}
		n.Drain = cloned(n.Drain)
		if n.Drain != nil {
			changed = r.period(&n.Drain.StartedAt, &n.Drain.Deadline) || changed
		}
		if changed {
			row, _ := s.nodes.get(n.ID)
			row.node = &n
			s.putNode(row)
		}
	}
	if b := cloned(s.nodes.rebalance); b != nil {
		r.past(&b.StartedAt, &b.EndedAt)
		b.Moves = slices.Clone(b.Moves)
		for i := range b.Moves {
			r.past(&b.Moves[i].BegunAt, &b.Moves[i].EndedAt)
		}
		s.nodes.rebalance = b
	}
}

// rewindAddresses lets freed addresses expire.
func (s *state) rewindAddresses(r rewind) {
	for _, row := range s.addresses.freed.Items() {
		if row.FreedAt > r.to {
			row.FreedAt = max(r.nanos(row.FreedAt), 1) // 0 would mean that the address is in use.
			s.addresses.put(row)
		}
	}
}

// rewindImages lets the grace period of untagged images end.
func (s *state) rewindImages(r rewind) {
	for _, old := range s.images.Items() {
		i := *old
		changed := r.past(&i.PushedAt)
		if changed {
			s.images.Set(&i)
		}
	}
}

// rewindAccess corrects the tokens, grants and keys that were created while the clock was ahead. They would otherwise
// last longer than intended.
func (s *state) rewindAccess(r rewind) {
	for _, t := range s.tokens.Items() {
		r.period(&t.CreatedAt, &t.Expires)
		if t.Kind == api.TokenLogin { // It may have been renewed.
			t.Expires = api.Earliest(t.Expires, s.time().Add(api.LoginLifetime))
		}
		t.Offer = cloned(t.Offer)
		if t.Offer != nil {
			r.period(&t.Offer.At, &t.Offer.Expires)
		}
		s.putToken(t)
	}
	for _, g := range s.grants.Items() {
		changed := r.period(&g.At, &g.Expires)
		if changed {
			s.putGrant(g)
		}
	}
	for _, old := range s.trust.invitations.Items() {
		if i := *old; i.Expires.UnixNano() > r.from {
			i.Expires = time.Unix(0, r.deadline(i.Expires.UnixNano())).UTC()
			s.trust.invitations.Set(&i)
		}
	}
	if t := cloned(s.trust.root); t != nil && r.past(&t.RootCreated, &t.Gossip.Changed) {
		s.trust.root = t
	}
	s.trust.restartLock.Expires = r.deadline(s.trust.restartLock.Expires)
}

// rewindACME ends all pauses between attempts. If the certificate authority wants one, it will say so again.
func (s *state) rewindACME(r rewind) {
	for _, old := range s.certificates.hosts.Items() {
		h := *old
		p := &h.Progress
		times := []*time.Time{&h.UnusedSince, &h.Renewal.CheckAt, &p.Since, &p.NextAttempt, &p.RetryAfter,
			&h.Record.Created, &h.Record.NextDelete}
		p.Order = cloned(p.Order)
		if p.Order != nil {
			times = append(times, &p.Order.Created)
		}
		if r.past(times...) {
			s.certificates.hosts.Set(&h)
		}
	}
	if a := cloned(s.certificates.account); a != nil {
		r.past(&a.RetryAfter)
		a.Orders = slices.Clone(a.Orders)
		for i := range a.Orders {
			r.past(&a.Orders[i].At)
		}
		s.certificates.account = a
	}
}

func (s *state) rewindNotifications(r rewind) {
	cursors := slices.Clone(s.notifications.Cursors)
	for i := range cursors {
		cursors[i].WindowEnd = r.deadline(cursors[i].WindowEnd)
	}
	s.notifications.Cursors = cursors
	r.past(&s.notifications.Alive.At)
}

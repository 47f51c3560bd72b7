package outcome

import (
	"time"

	"cube/api"
)

// If three different visitors fail within crowdSpan, their failures are real and not a scanner's.
const crowdSpan = time.Minute

// usual tells a route's real failures from those that a stranger provokes with an odd method, path, header or body.
// The best evidence is that the route has served the same request before. See the edge's DESIGN.md.
type usual struct {
	seen      [512]uint32 // recent keys, indexed by key modulo the length; a collision overwrites
	hasServed bool
	failed    [3]failedVisitor // different visitors, newest first
}

type failedVisitor struct {
	visitor uint32
	at      time.Time
}

// credibility says how far a failure is believed.
type credibility uint8

const (
	// provoked is an odd request, or an odd variant of one that works. It says nothing about the program.
	provoked credibility = iota
	// unproven is a request for a page that has never worked. Only a comparison with another version can use it.
	unproven
	believed
)

// These are the keys of a request in usual.seen. The leading number keeps keys of different kinds from colliding.
func (q *Request) pageKey() uint32    { return mix(1, q.Page) }
func (q *Request) exactKey() uint32   { return mix(2, q.URL, q.Headers) }
func (q *Request) visitorKey() uint32 { return mix(3, q.Page, q.Headers, q.Visitor) }
func (q *Request) failedKey() uint32  { return mix(4, q.Page) }

// mix combines hashes. It multiplies by the 32-bit golden ratio and folds the high bits down, because the index into
// usual.seen only uses the lowest bits.
func mix(parts ...uint32) (key uint32) {
	for _, part := range parts {
		key = (key ^ part) * 2654435769
		key ^= key >> 16
	}
	return key
}

func (u *usual) has(key uint32) bool { return u.seen[key%uint32(len(u.seen))] == key }
func (u *usual) add(key uint32)      { u.seen[key%uint32(len(u.seen))] = key }

func (u *usual) noteServed(q *Request) {
	u.hasServed = true
	u.add(q.pageKey())
	u.add(q.visitorKey())
	u.add(q.exactKey())
}

// hasWorked reports whether the route has served such a request. A request with a body only counts if it was from the
// same visitor, because another visitor's body may be anything.
func (u *usual) hasWorked(q *Request) bool {
	if u.has(q.visitorKey()) {
		return true
	}
	return !q.HasBody && u.has(q.exactKey())
}

// noteFailed records a failure, and says whether to believe it.
func (u *usual) noteFailed(q *Request, now time.Time) credibility {
	reachedNothing := q.Outcome == api.OutcomeNoInstance || q.Outcome == api.OutcomeUnreachable
	if reachedNothing || u.hasWorked(q) {
		return believed
	}
	if q.Odd {
		return provoked
	}
	pageWorked := u.has(q.pageKey())
	firstOrRetried := false
	if !u.hasServed {
		// There is nothing to compare with. A real client retries a page that fails, while a scanner moves on.
		firstFailure := u.failed[0].at.IsZero()
		firstOrRetried = firstFailure || u.has(q.failedKey())
		u.add(q.failedKey())
	}
	span := crowdSpan
	if pageWorked { // The visitors of a quiet site are minutes apart.
		span = forgetAfter
	}
	isCrowd := u.joinCrowd(q.Visitor, now, span)
	switch {
	case isCrowd, firstOrRetried, q.FrontPage && !pageWorked:
		return believed
	case pageWorked:
		return provoked
	}
	return unproven
}

// joinCrowd records a visitor's failure, and reports whether two other visitors have failed within span. Only the first
// of a visitor's consecutive failures can return true. Otherwise, two real failures would make a whole flood count.
func (u *usual) joinCrowd(visitor uint32, now time.Time, span time.Duration) bool {
	if u.failed[0].visitor == visitor {
		u.failed[0].at = now
		return false
	}
	if u.failed[1].visitor != visitor {
		u.failed[2] = u.failed[1]
	}
	u.failed[1] = u.failed[0]
	u.failed[0] = failedVisitor{visitor, now}
	return now.Sub(u.failed[2].at) <= span
}

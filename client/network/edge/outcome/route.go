package outcome

import (
	"time"

	"cube/api"
)

const (
	period = 5 * time.Second

	// A route fails if badPercent of its requests have failed in the window, and in badPeriods of its periods. So a
	// restart or a burst of errors is not enough. Periods without requests are left out.
	window     = 9
	badPeriods = 5
	badPercent = 20
	// It also fails if minStreak requests in a row have failed over minOutage, however rare its visitors are.
	minStreak = 3
	minOutage = 20 * time.Second

	// It has recovered if less than goodPercent have failed in goodPeriods. The gap to badPercent prevents flapping.
	goodPeriods = 4
	goodPercent = 10
	// A route with little traffic has recovered after goodAnswers responses and a whole window without a failure.
	goodAnswers = 5
	// forgetAfter ends a failure that no request has confirmed. Uptime monitors call at least every five minutes.
	forgetAfter = 10 * time.Minute
)

type counts struct{ requests, failed int }

func (c counts) percent() int { return 100 * c.failed / max(1, c.requests) }

// route decides whether one route keeps failing.
type route struct {
	periods   [window]counts // newest first
	periodEnd time.Time
	usual     *usual

	streak      int // failures since the last success
	streakSince time.Time
	failedAt    time.Time
	cause       api.RequestOutcome
	// answers counts the responses since the last failure. It jumps to goodAnswers if a response ends an outage, or
	// comes at least minOutage after the failure.
	answers int
	failing bool
}

func (r *route) add(q *Request, now time.Time) {
	r.advance(now)
	r.answers++
	if r.down() || now.Sub(r.failedAt) >= minOutage {
		r.answers = goodAnswers
	}
	switch q.Outcome {
	case api.OutcomeRejected:
		return
	case api.OutcomeServed:
		r.periods[0].requests++
		r.streak = 0
		return
	}
	mayBeLongPoll := q.Outcome == api.OutcomeAbandoned && !r.usual.has(q.exactKey())
	if !mayBeLongPoll { // An abandoned long poll only adds to the streak, which any served request ends.
		r.periods[0].requests++
		r.periods[0].failed++
	}
	r.streak++
	if r.streak == 1 {
		r.streakSince = now
	}
	r.answers = 0
	r.failedAt = now
	r.cause = q.Outcome
	r.failing = r.failing || r.down() || r.oftenFails()
}

func (r *route) down() bool {
	return r.streak >= minStreak && r.failedAt.Sub(r.streakSince) >= minOutage
}

func (r *route) oftenFails() bool {
	bad := 0
	for _, c := range r.periods {
		if c.percent() >= badPercent {
			bad++
		}
	}
	return bad >= badPeriods && r.latest(window).percent() >= badPercent
}

// advance starts a new period if it is time, and then ends a failure that is over.
func (r *route) advance(now time.Time) {
	if now.Before(r.periodEnd) {
		return
	}
	passed := now.Sub(r.periodEnd)/period + 1
	r.periodEnd = r.periodEnd.Add(passed * period)
	if r.periods[0].requests > 0 {
		copy(r.periods[1:], r.periods[:])
		r.periods[0] = counts{}
	}

	if r.failureIsOver(now.Sub(r.failedAt)) {
		*r = route{periodEnd: r.periodEnd, usual: r.usual}
	}
}

// failureIsOver reports whether the route's failures can be forgotten. calm is the time since the last one.
func (r *route) failureIsOver(calm time.Duration) bool {
	if calm >= forgetAfter {
		return true
	}
	calmWindow := calm >= window*period
	if !r.failing {
		return calmWindow && r.streak > 0 && r.answers > 0
	}
	recent := r.latest(1 + goodPeriods)
	mostlyServed := recent.requests > 0 && recent.percent() < goodPercent
	if !r.down() && mostlyServed {
		return true
	}
	return calmWindow && r.answers >= goodAnswers
}

func (r *route) latest(periods int) (sum counts) {
	for _, c := range r.periods[:periods] {
		sum.requests += c.requests
		sum.failed += c.failed
	}
	return sum
}

// percent returns the recent failure rate to report. It is at least goodPercent, and only 100 if the route is down.
func (r *route) percent() int {
	if r.down() {
		return 100
	}
	recent := r.latest(1 + goodPeriods)
	return min(max(recent.percent(), goodPercent), 99)
}

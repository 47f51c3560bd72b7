package certificates

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/backoff"
)

const (
	// maxOutageDelay is short, because requests that never reach the CA add no load to it.
	maxOutageDelay = 45 * time.Second
	// maxOrderAge is how long to keep resuming an order that makes no progress.
	maxOrderAge = time.Hour
)

// recordFailure records a failed attempt and schedules a retry. It warns once per certificate, regardless of how many
// attempts fail.
func (a *attempt) recordFailure(err error) error {
	p, now := &a.row.Progress, a.now()
	p.RetryAfter = now.Add(a.observed.retryAfter)
	if p.Order != nil && now.Sub(p.Order.Created) > maxOrderAge { // the outage may be limited to this order
		p.Order, p.Challenge = nil, nil
	}
	wait, isPostponed := errors.AsType[*postponed](err)
	switch {
	case isPostponed:
		p.Problem, p.NextAttempt = wait.why, wait.until
	case a.observed.outage != nil:
		p.Problem = reason.AuthorityDown.New(a.observed.outage)
		delay := max(now.Sub(p.Since)/2, time.Second)
		p.NextAttempt = now.Add(min(delay, maxOutageDelay))
	case a.observed.limited && a.observed.retryAfter > 0:
		p.Problem = reason.RateLimited.New(detailOf(err))
		p.NextAttempt = p.RetryAfter
	default:
		p.Failures++
		p.Problem = reason.OrderFailed.New(detailOf(err))
		p.NextAttempt = now.Add(retryDelay(p.Failures, a.row.Current, now))
		if a.orderIsDead(err) {
			p.Order, p.Challenge = nil, nil
		}
		if errors.Is(err, errRetryable) && p.Failures == 1 {
			p.NextAttempt = now
			return a.save(fsm.UpdateACME{})
		}
	}
	// Most rate limits apply to a single domain, and must not delay renewals for other domains.
	registrationLimited := a.observed.limited && a.account.Location == ""
	if a.observed.outage != nil || registrationLimited {
		if err := a.loop.pause(latest(p.NextAttempt, p.RetryAfter), p.Problem); err != nil {
			return err
		}
	}
	if p.Warned || reason.Has(p.Problem, reason.OrderLimit) {
		return a.save(fsm.UpdateACME{})
	}
	p.Warned = true
	warning := reason.IssueFailed.New(a.row.Host, p.Problem)
	if a.row.Current != nil {
		warning = reason.RenewalFailed.New(a.row.Host, p.Problem)
	}
	a.loop.Logger.Warn(wording.Reason(warning))
	return a.save(fsm.UpdateACME{Event: warning})
}

// orderIsDead reports whether the next attempt should start over instead of resuming the order.
func (a *attempt) orderIsDead(err error) bool {
	if a.row.Progress.Order == nil || errors.Is(err, errRetryable) {
		return true
	}
	// Starting over after each failed download would use up the host's weekly certificate quota within minutes.
	if a.issued {
		return false
	}
	problem, _ := errors.AsType[acme.Problem](err)
	temporary := a.observed.limited || problem.Status >= 500 || errors.Is(err, context.DeadlineExceeded)
	return !temporary
}

// detailOf returns the error detail from the CA, if err contains any.
func detailOf(err error) string {
	problem, _ := errors.AsType[acme.Problem](err)
	return cmp.Or(problem.Detail, err.Error())
}

// retryDelay returns the delay after a failed order: it starts at one minute and doubles up to one day. The
// delay shrinks again as the current certificate nears its expiry, and stays short for a week afterward.
func retryDelay(failures int, current *fsm.KeyPair, now time.Time) time.Duration {
	delay := backoff.Delay(time.Minute, day, failures-1)
	if current == nil || now.Sub(current.NotAfter) > 7*day {
		return delay
	}
	// Let's Encrypt allows five failed validations per host per hour.
	shortest := min(max(current.Lifetime()/30, time.Second), 15*time.Minute)
	return min(delay, max(current.NotAfter.Sub(now).Abs()/10, shortest))
}

//go:build integration

package e2e

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/internal/lib/signal"
	"cube/internal/test/waittest"
)

const (
	// loadRate is in requests per second. Up to two of these tests run on each core, and must not saturate it.
	loadRate = 100
	// loadPath takes long enough that some requests are always in flight.
	loadPath       = "/work?delay=20ms"
	journalAddress = routerIP + ":7000"
	// longStall is long enough to trigger one of the edge's timeouts. For example, a replaced edge closes connections
	// that have been idle for five seconds, and a target reuses them for up to three.
	longStall = 2 * time.Second
	// shortStall is only long enough to distort latencies.
	shortStall = 100 * time.Millisecond
	// backlog limits the unanswered requests, of all targets together, to those that are sent in this time. So the
	// load slows down on a machine that can't keep up. A longer queue makes each request wait until it times out.
	backlog = 500 * time.Millisecond
)

// load sends requests at a fixed rate, without waiting for answers, up to the backlog. Every other request is a POST.
type load struct {
	rate     int
	answered signal.Broadcast
	stalls   []period // periods when the test itself was frozen; only read after run returns

	mu      sync.Mutex
	answers []*answer
}

type period struct{ from, to time.Time }

func (p period) overlaps(a *answer) bool { return a.began.Before(p.to) && a.ended.After(p.from) }

func (l *load) run(ctx context.Context, targets []*target) {
	requests := make([]errgroup.Group, len(targets))
	interval := time.Second / time.Duration(l.rate)
	for n := range requests {
		requests[n].SetLimit(int(backlog/interval) / len(targets))
	}
	next := time.Now()
	for i := 0; ctx.Err() == nil; i++ {
		n := i / 2 % len(targets)
		requests[n].TryGo(func() error {
			a := targets[n].send([]string{http.MethodGet, http.MethodPost}[i%2], rand.Text())
			l.mu.Lock()
			defer l.mu.Unlock()
			l.answers = append(l.answers, a)
			l.answered.Notify()
			return nil
		})
		next = next.Add(interval)
		signal.Pause(ctx, time.Until(next))
		now := time.Now()
		if now.Sub(next) >= shortStall {
			l.stalls = append(l.stalls, period{next, now})
		}
		if now.Sub(next) > 200*time.Millisecond {
			next = now // Catching up would send a flood instead of a steady load.
		}
	}
	for n, to := range targets {
		_ = requests[n].Wait() // failures are in the answers
		to.closeIdle()
	}
}

// next waits for the outcomes of at least n requests that begin from now on. Each request has a timeout.
func (l *load) next(n int) (answers []*answer) {
	for start, read := time.Now(), 0; len(answers) < n; {
		<-l.answered.Wait()
		l.mu.Lock()
		answers = append(answers, those(l.answers[read:], func(a *answer) bool { return a.began.After(start) })...)
		read = len(l.answers)
		l.mu.Unlock()
	}
	return answers
}

// withoutLoss runs an action under load, and fails the test if any request fails.
func (r *routing) withoutLoss(targets []*target, action func(*load)) []*answer {
	r.t.Helper()
	return r.underLoad(targets, action, func(*answer) bool { return false })
}

// underLoad sends requests before, during and after an action. It fails the test if a POST runs twice, or if a request
// fails and is not excused. Requests that fail while the test itself is frozen are logged and left out of the result.
func (r *routing) underLoad(targets []*target, action func(*load), excused func(*answer) bool) []*answer {
	r.t.Helper()
	l := &load{rate: r.rate}
	ctx, stop := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { l.run(ctx, targets) })
	start := time.Now()
	l.next(loadRate / 5)
	began := time.Now()
	action(l)
	ended := time.Now()
	l.next(loadRate / 2)
	stop()
	rate := 1 / time.Since(start).Seconds()
	running.Wait()
	rate *= float64(len(l.answers))

	failed := those(l.answers, hasFailed)
	during := those(l.answers, period{began, ended}.overlaps)
	r.t.Logf("%d of %d requests failed (%.0f/s, %d during the action from %s to %s); p50 %s, p99 %s, max %s",
		len(failed), len(l.answers), rate, len(during), began.Format("15:04:05.000"), ended.Format("15:04:05.000"),
		latency(l.answers, 50), latency(l.answers, 99), latency(l.answers, 100))
	// A single stall can take up most of a short action.
	if len(during) == 0 || (ended.Sub(began) > 15*time.Second && rate < float64(r.rate)/10) {
		r.t.Error("the action did not run under load")
	}
	r.checkRanOnce(l.answers)
	for _, stall := range l.stalls {
		for _, a := range those(l.answers, stall.overlaps) {
			a.stalled = true
		}
		if stall.to.Sub(stall.from) < longStall {
			continue
		}
		lost := func(a *answer) bool { return hasFailed(a) && stall.overlaps(a) }
		r.t.Logf("the test was frozen for %s, which cost %d requests", stall.to.Sub(stall.from),
			len(those(l.answers, lost)))
		l.answers = slices.DeleteFunc(l.answers, lost)
	}
	for i, a := range slices.DeleteFunc(those(l.answers, hasFailed), excused) {
		if i < 50 {
			r.t.Errorf("%s; reached %v", a, r.journal.reached(a.id))
		}
	}
	return l.answers
}

func (r *routing) checkRanOnce(answers []*answer) {
	r.t.Helper()
	waittest.Eventually(r.t, "the journal is complete", 20*time.Second, func() error {
		// A few reports can be lost, for example while the kernel is resolving the router's MAC address.
		missing := those(answers, func(a *answer) bool { return a.err == nil && r.journal.reached(a.id) == nil })
		if len(missing) > len(answers)/10 {
			return fmt.Errorf("%d requests are missing, such as %s", len(missing), missing[0])
		}
		return nil
	})
	for _, a := range answers {
		if reached := r.journal.reached(a.id); a.method == http.MethodPost && len(reached) > 1 {
			r.t.Errorf("%s: ran more than once, on %v", a, reached)
		}
	}
}

func those(answers []*answer, match func(*answer) bool) []*answer {
	return slices.DeleteFunc(slices.Clone(answers), func(a *answer) bool { return !match(a) })
}

func hasFailed(a *answer) bool { return a.err != nil }

func servedBy(instance string) func(*answer) bool {
	return func(a *answer) bool { return a.Instance == instance }
}

// latency returns a percentile for the successful requests.
func latency(answers []*answer, percentile int) time.Duration {
	times := []time.Duration{0}
	for _, a := range answers {
		if a.err == nil {
			times = append(times, a.took())
		}
	}
	slices.Sort(times)
	return times[(len(times)-1)*percentile/100].Round(100 * time.Microsecond)
}

// p99WithoutStalls returns the p99 latency, excluding requests that were slow because the whole machine stalled.
func p99WithoutStalls(t *testing.T, answers []*answer) time.Duration {
	t.Helper()
	usable := those(answers, func(a *answer) bool { return !a.stalled })
	if len(usable) == 0 {
		t.Logf("the test was held up during all %d requests", len(answers))
		usable = answers
	}
	return latency(usable, 99)
}

// journal records which instances each request has reached, even if they never answered.
type journal struct {
	mu        sync.Mutex
	instances map[string][]string // by request ID
}

func newJournal(t *testing.T, router *machine) *journal {
	j := &journal{instances: map[string][]string{}}
	var reading sync.WaitGroup
	t.Cleanup(reading.Wait)
	conn := router.listenUDP(t, journalAddress)
	reading.Go(func() {
		for buffer := make([]byte, 256); ; {
			n, _, err := conn.ReadFrom(buffer)
			if err != nil {
				return
			}
			instance, id, _ := strings.Cut(strings.TrimSpace(string(buffer[:n])), " ")
			j.mu.Lock()
			j.instances[id] = append(j.instances[id], instance)
			j.mu.Unlock()
		}
	})
	return j
}

func (j *journal) reached(id string) []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.instances[id]
}

// inFlight sends a POST and returns once it has reached an instance.
func (r *routing) inFlight(to *target) <-chan *answer {
	r.t.Helper()
	id, done := rand.Text(), make(chan *answer, 1)
	go func() {
		defer to.closeIdle()
		done <- to.send(http.MethodPost, id)
	}()
	waittest.Eventually(r.t, "the request has arrived", 50*time.Second, func() error {
		if r.journal.reached(id) == nil {
			return errors.New("it is not in the journal")
		}
		return nil
	})
	return done
}

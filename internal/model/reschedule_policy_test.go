package model

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
)

// TestRescheduleDelays checks the delays of an instance that always fails immediately.
func TestRescheduleDelays(t *testing.T) {
	for want, r := range map[string]api.Reschedule{
		"30s 1m0s 2m0s 4m0s 8m0s 10m0s 10m0s 10m0s": api.DefaultReschedule(api.JobService),
		"5s": api.DefaultReschedule(api.JobBatch),
		"1m0s 1m0s 1m0s 1m0s 1m0s 1m0s 1m0s 1m0s": {Attempts: -1, Delay: time.Minute, DelayFunction: api.DelayConstant,
			MaxDelay: time.Hour},
		"10s 10s 20s 30s 50s 1m20s 2m10s 3m0s": {Attempts: -1, Delay: 10 * time.Second,
			DelayFunction: api.DelayFibonacci, MaxDelay: 3 * time.Minute},
		"0s 0s 0s": {Attempts: 3, Interval: time.Hour, DelayFunction: api.DelayExponential},
		"": {Attempts: 0, Delay: time.Second, DelayFunction: api.DelayConstant,
			MaxDelay: time.Second},
		"2562047h47m16.854775807s 2562047h47m16.854775807s": {Attempts: 2, Interval: time.Hour, Delay: 1<<63 - 1,
			DelayFunction: api.DelayFibonacci},
	} {
		var got []string
		p := RescheduleHistory{PlacedAt: 1000, EndedAt: 2000}
		for range 8 {
			next, due, ok := NextReschedule(r, p)
			if !ok {
				break
			}
			got = append(got, time.Duration(due-p.EndedAt).String())
			p.Tracker = next
		}
		if text := strings.Join(got, " "); text != want {
			t.Errorf("%+v: got delays %s, want %s", r, text, want)
		}
	}
}

func TestRescheduleAttempts(t *testing.T) {
	r := api.Reschedule{
		Attempts:      2,
		Interval:      time.Hour,
		Delay:         time.Second,
		DelayFunction: api.DelayExponential,
		MaxDelay:      time.Minute,
	}
	at, tracker := int64(0), RescheduleTracker{}
	fails := func(after, lasted time.Duration, want bool, used, streak uint32) {
		t.Helper()
		at += int64(after)
		next, _, ok := NextReschedule(r, RescheduleHistory{Tracker: tracker, PlacedAt: at - int64(lasted), EndedAt: at})
		if ok != want || (ok && (next.Used != used || next.Streak != streak)) {
			t.Errorf("after %s: got %v, %+v; want %v, used %d, streak %d", time.Duration(at), ok, next, want, used,
				streak)
		}
		if ok {
			tracker = next
		}
	}
	fails(time.Minute, time.Second, true, 1, 1)
	fails(time.Minute, time.Second, true, 2, 2)
	fails(57*time.Minute, 57*time.Minute, false, 0,
		0) // the delay is reset, but this is the third failure within an hour
	fails(2*time.Minute, time.Second, true, 1, 3) // a new interval starts
	fails(time.Minute, time.Minute, true, 2, 1)   // the instance ran for MaxDelay, so the delay is reset
	fails(time.Second, time.Second, false, 0, 0)
}

// TestRescheduleLimits checks that each delay is between Delay and MaxDelay, and that there are never more than
// Attempts replacements in an interval.
func TestRescheduleLimits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := api.Reschedule{
			Attempts: rapid.IntRange(-1, 4).
				Draw(t, "attempts"),
			Interval: time.Duration(rapid.IntRange(1, 600).Draw(t, "interval")) * time.Second,
			Delay: time.Duration(
				rapid.IntRange(0, 60).Draw(t, "delay"),
			) * time.Second, DelayFunction: rapid.SampledFrom(api.DelayFunctions()).Draw(t, "function"),
		}
		r.MaxDelay = r.Delay + time.Duration(rapid.IntRange(0, 300).Draw(t, "more"))*time.Second
		now, tracker, since, granted := int64(1), RescheduleTracker{}, int64(0), 0
		for range 100 {
			placed := now
			now += int64(rapid.IntRange(0, 400).Draw(t, "lasts")) * int64(time.Second)
			next, due, ok := NextReschedule(r, RescheduleHistory{Tracker: tracker, PlacedAt: placed, EndedAt: now})
			if !ok {
				if r.Attempts < 0 || (granted < r.Attempts && now-since < int64(r.Interval)) {
					t.Fatalf("no replacement after %d of %d attempts", granted, r.Attempts)
				}
				return
			}
			if d := time.Duration(due - now); d < r.Delay || d > r.MaxDelay {
				t.Fatalf("got delay %s", d)
			}
			if next.Since != since {
				since, granted = next.Since, 0
			}
			granted++
			if r.Attempts >= 0 && granted > r.Attempts {
				t.Fatalf("got %d attempts since %d", granted, since)
			}
			now, tracker = due, next
		}
	})
}

package api

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// TestRescheduleDelays checks the delays of an instance that always fails immediately.
func TestRescheduleDelays(t *testing.T) {
	for want, r := range map[string]Reschedule{
		"30s 1m0s 2m0s 4m0s 8m0s 10m0s 10m0s 10m0s": DefaultReschedule(JobService),
		"5s": DefaultReschedule(JobBatch),
		"1m0s 1m0s 1m0s 1m0s 1m0s 1m0s 1m0s 1m0s": {Attempts: -1, Delay: time.Minute, DelayFunction: DelayConstant,
			MaxDelay: time.Hour},
		"10s 10s 20s 30s 50s 1m20s 2m10s 3m0s": {Attempts: -1, Delay: 10 * time.Second,
			DelayFunction: DelayFibonacci, MaxDelay: 3 * time.Minute},
		"0s 0s 0s": {Attempts: 3, Interval: time.Hour, DelayFunction: DelayExponential},
		"": {Attempts: 0, Delay: time.Second, DelayFunction: DelayConstant,
			MaxDelay: time.Second},
		"2562047h47m16.854775807s 2562047h47m16.854775807s": {Attempts: 2, Interval: time.Hour, Delay: 1<<63 - 1,
			DelayFunction: DelayFibonacci},
	} {
		var got []string
		p := RescheduleHistory{PlacedAt: 1000, EndedAt: 2000}
		for range 8 {
			next, due, ok := r.Next(p)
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
	r := Reschedule{
		Attempts:      2,
		Interval:      time.Hour,
		Delay:         time.Second,
		DelayFunction: DelayExponential,
		MaxDelay:      time.Minute,
	}
	at, tracker := int64(0), RescheduleTracker{}
	fails := func(after, lasted time.Duration, want bool, used, streak uint32) {
		t.Helper()
		at += int64(after)
		next, _, ok := r.Next(RescheduleHistory{Tracker: tracker, PlacedAt: at - int64(lasted), EndedAt: at})
		if ok != want || ok && (next.Used != used || next.Streak != streak) {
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
		r := Reschedule{
			Attempts: rapid.IntRange(-1, 4).
				Draw(t, "attempts"),
			Interval: time.Duration(rapid.IntRange(1, 600).Draw(t, "interval")) * time.Second,
			Delay: time.Duration(
				rapid.IntRange(0, 60).Draw(t, "delay"),
			) * time.Second, DelayFunction: rapid.SampledFrom(DelayFunctions()).Draw(t, "function"),
		}
		r.MaxDelay = r.Delay + time.Duration(rapid.IntRange(0, 300).Draw(t, "more"))*time.Second
		now, tracker, since, granted := int64(1), RescheduleTracker{}, int64(0), 0
		for range 100 {
			placed := now
			now += int64(rapid.IntRange(0, 400).Draw(t, "lasts")) * int64(time.Second)
			next, due, ok := r.Next(RescheduleHistory{Tracker: tracker, PlacedAt: placed, EndedAt: now})
			if !ok {
				if r.Attempts < 0 || granted < r.Attempts && now-since < int64(r.Interval) {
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
			if granted++; r.Attempts >= 0 && granted > r.Attempts {
				t.Fatalf("got %d attempts since %d", granted, since)
			}
			now, tracker = due, next
		}
	})
}

func TestInvalidReschedule(t *testing.T) {
	for says, change := range map[string]func(*Task){
		"attempts must be between 0 and 100000, or -1 for no limit, got -2": func(k *Task) {
			k.Reschedule.Attempts = -2
		},
		`"interval" requires "attempts" to be set (the default is unlimited)`: func(k *Task) {
			k.Reschedule.Interval = time.Hour
		},
		"interval must be between 1s and 1 year, got 0s": func(k *Task) {
			k.Reschedule.Attempts = 1
		},
		"delay must be between 0 and 24h, got -1s": func(k *Task) {
			k.Reschedule.Delay = -time.Second
		},
		"delay must be at least 1s when attempts are unlimited, got 1ms": func(k *Task) {
			k.Reschedule.Delay = time.Millisecond
		},
		"max_delay must be between delay (31s) and 24h, got 1s": func(k *Task) {
			k.Reschedule.Delay, k.Reschedule.MaxDelay = 31*time.Second, time.Second
		},
		`invalid delay_function "linear": must be one of constant, exponential, fibonacci`: func(k *Task) {
			k.Reschedule.DelayFunction = "linear"
		},
		"reschedule: reschedule requires a restart limit: add restart { attempts =": func(k *Task) {
			k.Reschedule.Delay, k.Restart = 31*time.Second, DefaultRestart()
		},
	} {
		j := validJob()
		k := j.Tasks[0]
		k.Restart = Restart{Attempts: 1, Interval: time.Minute, Mode: RestartFail}
		k.Reschedule = DefaultReschedule(JobService)
		k.Reschedule.MaxDelay++
		change(k)
		if err := j.Validate(); err == nil || !strings.Contains(err.Error(), says) ||
			strings.ContainsAny(err.Error(), "\r\n") {
			t.Errorf("got %v, want one line with %q", err, says)
		}
	}
	j := validJob()
	j.Tasks[0].Reschedule = DefaultReschedule(JobService)
	if j.Canonicalize(); j.Tasks[0].Reschedule != (Reschedule{}) {
		t.Error("the default policy is not omitted")
	}
	j.Tasks[0].Reschedule = Reschedule{
		Attempts:      0,
		Delay:         time.Second,
		DelayFunction: DelayConstant,
		MaxDelay:      time.Second,
	}
	if err := j.Validate(); err != nil {
		t.Errorf("restarting forever without rescheduling must be valid: %v", err)
	}
}

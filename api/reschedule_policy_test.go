package api

import (
	"strings"
	"testing"
	"time"
)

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
	j.Canonicalize()
	if j.Tasks[0].Reschedule != (Reschedule{}) {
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

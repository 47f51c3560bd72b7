package instance

import (
	"testing"
	"time"

	"cube/api"
)

func TestNextRestart(t *testing.T) {
	p := api.Restart{Attempts: 3, Interval: time.Minute, Delay: time.Second, MaxDelay: 10 * time.Second,
		Mode: api.RestartDelay}
	fail := p
	fail.Mode = api.RestartFail
	never := api.Restart{Attempts: 0, Interval: time.Minute, Mode: api.RestartFail}
	endless := api.DefaultRestart()
	for _, c := range []struct {
		name   string
		policy api.Restart
		before restartTracker
		now    int
		ran    time.Duration
		slowly bool
		want   restartTracker
		delay  time.Duration
		ok     bool
	}{
		{"the first", p, restartTracker{}, 0, 0, false, restartTracker{at(0), 1, 1}, time.Second, true},
		{"soon after", p, restartTracker{at(0), 1, 1}, 2, time.Second, false, restartTracker{at(0), 2, 2},
			2 * time.Second, true},
		{"the last of the interval", p, restartTracker{at(0), 2, 2}, 5, time.Second, false,
			restartTracker{at(0), 3, 3}, 4 * time.Second, true},
		{"used up, delay", p, restartTracker{at(0), 3, 3}, 10, time.Second, false, restartTracker{at(60), 1, 4},
			50 * time.Second, true},
		{"used up, fail", fail, restartTracker{at(0), 3, 3}, 10, time.Second, false, restartTracker{at(0), 3, 3}, 0,
			false},
		{"the next interval", fail, restartTracker{at(0), 3, 3}, 60, time.Second, false, restartTracker{at(60), 1, 4},
			8 * time.Second, true},
		{"at the ceiling", endless, restartTracker{at(0), 20, 20}, 30, time.Second, false,
			restartTracker{at(0), 21, 21}, 5 * time.Minute, true},
		{"after a long run", p, restartTracker{at(0), 3, 9}, 59, time.Minute, false, restartTracker{at(59), 1, 1},
			time.Second, true},
		{"none allowed", never, restartTracker{}, 0, time.Hour, false, restartTracker{at(0), 0, 0}, 0, false},
		{"slowly", p, restartTracker{}, 0, 0, true, restartTracker{at(0), 1, 1}, 10 * time.Second, true},
		{"the clock went back", p, restartTracker{at(100), 3, 0}, 0, 0, false, restartTracker{at(0), 1, 1},
			time.Second, true},
		{"default interval", api.Restart{Attempts: -1, Delay: time.Second}, restartTracker{at(0), 1, 1}, 5,
			time.Second, false, restartTracker{at(0), 2, 2}, time.Second, true},
	} {
		got, delay, ok := nextRestart(c.policy, c.before, at(c.now), c.ran, c.slowly)
		if got != c.want || delay != c.delay || ok != c.ok {
			t.Errorf("%s: %+v, %v, %v; want %+v, %v, %v", c.name, got, delay, ok, c.want, c.delay, c.ok)
		}
	}
}

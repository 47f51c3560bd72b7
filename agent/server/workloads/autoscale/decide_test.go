package autoscale

import (
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
)

func TestDecideCount(t *testing.T) {
	now := time.Date(2026, 3, 23, 7, 30, 0, 0, time.UTC) // a Monday; 08:30 in Berlin
	// steady returns samples that cover the period, in which each of n instances uses the given percentage of its CPU.
	steady := func(period time.Duration, n int, cpu float64) []usageSample {
		return slices.Repeat([]usageSample{{measured: n, cpu: float64(n) * cpu, memory: float64(n) * 70}},
			int(period/autoscaleInterval)+1)
	}
	missing := []usageSample{{measured: 2, cpu: 400, missing: true}}
	cpu := &api.Scale{Min: 2, Max: 40, CPU: 60}
	// busy returns samples in which 3 instances use 30% of their CPU and share the given number of requests.
	busy := func(period time.Duration, requests float64, missing bool) []usageSample {
		return slices.Repeat([]usageSample{{measured: 3, cpu: 90, requests: requests, requestsMissing: missing}},
			int(period/autoscaleInterval)+1)
	}
	requests := &api.Scale{Min: 1, Max: 9, Requests: 20}
	both := &api.Scale{Min: 1, Max: 9, CPU: 20, Requests: 20}
	office := []api.ScaleSchedule{{Cron: "0 8 * * mon-fri", Min: 6, Max: 9}, {Cron: "0 19 * * *", Min: 2, Max: 3}}
	for name, c := range map[string]struct {
		policy  *api.Scale
		count   int
		samples []usageSample
		want    int
		why     string
	}{
		"high": {cpu, 3, steady(45*time.Second, 3, 84), 5,
			"CPU at 84% of reserved for 45s (target 60%)"},
		"briefly high":         {cpu, 3, steady(30*time.Second, 3, 84), 3, "CPU at 84% of reserved (target 60%)"},
		"within the tolerance": {cpu, 30, steady(time.Hour, 30, 65), 30, ""},
		"at most double":       {cpu, 3, steady(time.Minute, 3, 900), 6, ""},
		"a spike":              {cpu, 3, append(steady(30*time.Second, 3, 70), steady(0, 3, 900)...), 4, ""},
		"maximum": {cpu, 30, steady(time.Minute, 30, 99), 40,
			"CPU at 99% of reserved for 45s (target 60%); the maximum is 40"},
		"low": {cpu, 30, steady(10*time.Minute, 30, 5), 27,
			"CPU at 5% of reserved for 10m (target 60%)"},
		"briefly low":                       {cpu, 30, steady(9*time.Minute, 30, 5), 30, ""},
		"the rest would be too busy":        {cpu, 3, steady(time.Hour, 3, 45), 3, ""},
		"minimum":                           {cpu, 2, steady(time.Hour, 2, 0), 2, ""},
		"unplaced instances don't add more": {cpu, 6, steady(time.Hour, 3, 100), 6, ""},
		"unplaced instances are removed":    {cpu, 6, steady(time.Hour, 3, 5), 5, ""},
		"warming up": {cpu, 3, steady(time.Hour, 0, 0), 3,
			"no instance has been running for 1m yet"},
		"missing": {cpu, 3, append(steady(time.Hour, 3, 99), missing...), 3,
			"usage data is missing for some instances"},
		"recently missing": {cpu, 3, slices.Concat(steady(time.Hour, 3, 99), missing, steady(0, 3, 99)), 3,
			""},
		"memory needs more": {&api.Scale{Min: 1, Max: 9, CPU: 60, Memory: 50}, 4, steady(time.Hour, 4, 5), 6,
			"memory at 70% of reserved for 45s (target 50%)"},
		"many requests": {requests, 3, busy(time.Minute, 85, false), 5,
			"85 requests in flight for 45s (target 20 per instance)"},
		"requests within the tolerance": {requests, 3, busy(time.Hour, 65, false), 3,
			"65 requests in flight (target 20 per instance)"},
		"few requests": {requests, 3, busy(time.Hour, 1, false), 2,
			"1 request in flight for 10m (target 20 per instance)"},
		"few requests, but an edge is missing": {requests, 3, busy(time.Hour, 1, true), 3,
			"waiting for request counts from the edge nodes"},
		"an edge was recently missing": {requests, 3,
			slices.Concat(busy(time.Hour, 1, false), busy(0, 1, true), busy(9*time.Minute, 1, false)), 3, ""},
		"the other edges have enough requests": {requests, 3, busy(time.Minute, 85, true), 5, ""},
		"no requests during an outage":         {requests, 3, steady(time.Hour, 0, 0), 3, "no instance is healthy"},
		"requests need more":                   {both, 3, busy(time.Minute, 115, false), 6, ""},
		"CPU needs more": {both, 3, busy(time.Minute, 0, true), 5,
			"CPU at 30% of reserved for 45s (target 20%)"},
		"scheduled minimum": {&api.Scale{CPU: 60, At: office, TimeZone: "Europe/Berlin"}, 2, missing, 6,
			`the minimum is 6 (at "0 8 * * mon-fri")`},
		"scheduled maximum": {&api.Scale{CPU: 60, At: office}, 8, nil, 3, `the maximum is 3 (at "0 19 * * *")`},
		"no target":         {&api.Scale{At: office}, 3, nil, 2, `scheduled at "0 19 * * *"`},
	} {
		in := scaleInput{policy: c.policy, count: c.count, samples: slices.Clone(c.samples), now: now}
		for i := range in.samples {
			in.samples[i].at = now.Add(-time.Duration(len(in.samples)-1-i) * autoscaleInterval)
		}
		if got, why := decideCount(in); got != c.want || (c.why != "" && wording.Reason(why) != c.why) {
			t.Errorf("%s: %d (%s), want %d (%s)", name, got, wording.Reason(why), c.want, c.why)
		}
		in.deploying = true
		if got, _ := decideCount(in); got != c.count {
			t.Errorf("%s: scaled to %d during a deployment", name, got)
		}
	}
}

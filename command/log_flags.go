package command

import (
	"errors"
	"flag"
	"fmt"
	"time"

	"cube/api"
)

// logFlags holds the flags that select log lines.
type logFlags struct {
	follow         bool
	tail           int
	stdout, stderr bool
	since          string
	timestamps     bool
	part           string

	set *flag.FlagSet
}

func (o *logFlags) declare(f *flag.FlagSet) {
	o.set = f
	f.BoolVar(&o.follow, "f", false, "Follow the logs.")
	f.IntVar(&o.tail, "tail", 100,
		"Number of `lines` to show from the end of the logs, or -1 for all. With -since, the default is all.")
	f.StringVar(&o.since, "since", "",
		"Show logs since this `time`: a duration such as 10m, or a time such as 15:04, \"2006-01-02 15:04\" or 2006-01-02T15:04:05Z. Timestamps are based on each node's clock.")
	f.StringVar(&o.part, "part", "",
		"Show logs from the sidecar or hook with this `name` instead of the main container.")
	f.BoolVar(&o.timestamps, "timestamps", false, "Show timestamps.")
	f.BoolVar(&o.stdout, "stdout", false, "Show only standard output.")
	f.BoolVar(&o.stderr, "stderr", false, "Show only standard error.")
}

func (o *logFlags) request(now time.Time) (api.LogRequest, error) {
	r := api.LogRequest{Tail: o.tail, Follow: o.follow, Timestamps: o.timestamps, Part: o.part}
	if o.tail < -1 {
		return r, errors.New("-tail must be a non-negative integer, or -1 for all")
	}
	if o.since != "" {
		since, err := parseSince(o.since, now)
		if err != nil {
			return r, err
		}
		r.Since, r.Tail = since, -1
		o.set.Visit(func(f *flag.Flag) {
			if f.Name == "tail" {
				r.Tail = o.tail
			}
		})
	}
	switch {
	case o.stdout && !o.stderr:
		r.Stream = "stdout"
	case o.stderr && !o.stdout:
		r.Stream = "stderr"
	}
	return r, nil
}

// parseSince parses the value of -since, which can be a duration, a time of day, or a date with an optional time and
// time zone. The time zone defaults to now.Location().
func parseSince(text string, now time.Time) (time.Time, error) {
	return parseTimeFlag("-since", text, now)
}

func parseTimeFlag(name, text string, now time.Time) (time.Time, error) {
	since, ok := time.Time{}, false
	if ago, err := time.ParseDuration(text); err == nil {
		if ago < 0 {
			return since, fmt.Errorf("%s must not be negative", name)
		}
		return now.Add(-ago), nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02 15:04:05", "2006-01-02T15:04",
		"2006-01-02 15:04", time.DateOnly} {
		if at, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			since, ok = at, true
		}
	}
	for _, layout := range []string{time.TimeOnly, "15:04"} {
		if at, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			year, month, day := now.Date()
			since, ok = time.Date(year, month, day, at.Hour(), at.Minute(), at.Second(), at.Nanosecond(),
				now.Location()), true
		}
	}
	switch {
	case !ok:
		return since, fmt.Errorf(
			"invalid %s %.40q: use a duration such as 10m, or a time such as 15:04 or 2006-01-02T15:04:05Z",
			name, text)
	case since.After(now):
		return since, fmt.Errorf("%s %s is in the future: the current time is %s", name, text,
			now.Format(time.DateTime))
	}
	return since, nil
}

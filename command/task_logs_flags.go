package command

import (
	"errors"
	"flag"
	"time"

	"cube/api"
	"cube/command/cli"
)

const defaultLogTail = 100

// logFlags holds the flags that select log lines.
type logFlags struct {
	follow         bool
	tail           int
	stdout, stderr bool
	since, until   string
	grep           string
	context        int
	json           bool
	timestamps     bool
	part           string

	set *flag.FlagSet
}

func (o *logFlags) declare(f *flag.FlagSet) {
	o.set = f
	f.BoolVar(&o.follow, "f", false, "Follow the logs.")
	f.IntVar(&o.tail, "tail", defaultLogTail,
		"Number of `lines` to show from the end of the logs, or -1 for all. In a search, it counts the matches of all instances, and the default is all.")
	f.StringVar(&o.since, "since", "",
		"Show logs since this `time`: a duration such as 10m or 2d, or a time such as 15:04, \"2006-01-02 15:04\" or 2006-01-02T15:04:05Z. Timestamps are based on each node's clock.")
	f.StringVar(&o.until, "until", "", "Show logs up to this `time`, written as for -since.")
	f.StringVar(&o.grep, "grep", "",
		"Show only lines that match this regular `expression`, apart from their colors. To ignore case, start it with (?i).")
	f.IntVar(&o.context, "context", 0, "With -grep, also show this many `lines` before and after each match.")
	f.IntVar(&o.context, "C", 0, "Short for -context `lines`.")
	f.BoolVar(&o.json, "json", false, "Print each line as JSON, with its time, instance and node.")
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
		since, err := cli.ParseSince(o.since, now)
		if err != nil {
			return r, err
		}
		r.Since = since
	}
	if o.since != "" || o.searches() {
		r.Tail = -1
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

// searches reports whether the flags ask for the logs of past instances too.
func (o *logFlags) searches() bool {
	filters := o.since != "" || o.until != "" || o.grep != ""
	return filters && !o.follow
}

// search adds the remaining flags to the result of request, and checks them.
func (o *logFlags) search(r api.LogRequest, now time.Time) (q api.LogSearch, err error) {
	q = api.LogSearch{Grep: o.grep, Context: o.context, Since: r.Since, Stream: r.Stream, Part: r.Part}
	if o.searches() {
		q.Tail = max(r.Tail, 0)
	}
	switch {
	case o.searches() && r.Tail == 0:
		err = errors.New("a search with -tail 0 would show nothing: omit -tail, or add -f")
	case o.context != 0 && (o.follow || o.grep == ""):
		err = errors.New("-context needs -grep, and cannot be combined with -f")
	case o.until != "" && o.follow:
		err = errors.New("-until cannot be combined with -f")
	case o.until != "":
		q.Until, err = cli.ParseTimeFlag("-until", o.until, now)
	}
	if err != nil {
		return q, err
	}
	return q, q.Check()
}

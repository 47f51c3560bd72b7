package api

import (
	"context"
	"iter"
	"regexp"
	"time"
)

// Limits of a LogSearch.
const (
	MaxSearchTail    = 10_000
	MaxSearchContext = 100
	MaxSearchLine    = 256 << 10 // bytes; longer lines are split
	MaxSearchTime    = 10 * time.Minute
	maxSearchPattern = 1024 // bytes
	maxSearchProgram = 5000 // see PatternSize; each byte of a log can visit every instruction
)

// LogSearcher reads the logs that nodes keep of a job's running and past instances.
type LogSearcher interface {
	SearchLogs(ctx context.Context, job string, q LogSearch) (iter.Seq[LogEntry], error)
}

// LogSearch selects lines of a job and of the jobs that it has launched. Empty fields select everything.
type LogSearch struct {
	Grep         string    // a regular expression, which ignores color codes
	Context      int       // also this many of a container's selected lines before and after each match
	Since, Until time.Time // inclusive, by each node's clock
	Tail         int       // only this many of the latest matches
	Stream       string    // "stdout" or "stderr"
	Task         string    // the name of a task
	Slot         *int      // the number in an instance name such as web[2]
	Allocation   string    // a full ID
	Part         string    // a sidecar or hook; "" selects only the main container
}

// Check returns CodeInvalid if the search can't be run.
func (q *LogSearch) Check() error {
	switch {
	case len(q.Grep) > maxSearchPattern:
		return Errorf(CodeInvalid, "the pattern has %d bytes; the limit is %d", len(q.Grep), maxSearchPattern)
	case PatternSize(q.Grep) > maxSearchProgram:
		return Errorf(CodeInvalid, `the pattern is too complex: use fewer repetitions such as {100} and classes such as \pL`)
	case q.Tail < 0 || q.Tail > MaxSearchTail:
		return Errorf(CodeInvalid, "the tail of a search can have up to %d lines: omit it to get all", MaxSearchTail)
	case q.Context < 0 || q.Context > MaxSearchContext:
		return Errorf(CodeInvalid, "a search can show 0 to %d lines before and after a match", MaxSearchContext)
	case q.Context > 0 && q.Grep == "":
		return Errorf(CodeInvalid, "to show the lines around a match, give a pattern with grep")
	case !q.Until.IsZero() && q.Until.Before(q.Since):
		return Errorf(CodeInvalid, "the time range ends before it starts: swap since and until")
	}
	if _, err := regexp.Compile(q.Grep); err != nil {
		return Errorf(CodeInvalid, "%w. To match a special character, put a backslash before it", err)
	}
	return nil
}

// LogEntry is a line that a search has found, or a notice.
type LogEntry struct {
	Time     string `json:",omitempty"` // fixed width, so timestamps can be compared as strings
	Instance string `json:",omitempty"` // such as web[0]
	Slot     int    `json:",omitempty"` // the number in the instance's name
	ID       string `json:",omitempty"` // allocation ID
	Node     string `json:",omitempty"` // name of the node that has sent the entry
	Text     string `json:",omitempty"`
	// Context is set if the line is only shown because it is near a match.
	Context bool `json:",omitempty"`
	// StartsGroup marks the first of a container's consecutive lines, in a search with context.
	StartsGroup bool `json:",omitempty"`
	// Notice is "gap" if lines are or may be missing, and "failed" if some that should exist could not be read.
	Notice  string `json:",omitempty"`
	Message string `json:",omitempty"` // explains the notice
}

// FormatLogTime returns a time in the form of LogEntry.Time.
func FormatLogTime(at time.Time) string { return at.UTC().Format(logTime) }

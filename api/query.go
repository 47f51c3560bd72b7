package api

import (
	"strings"
	"time"
)

// Query contains the options of a read request.
type Query struct {
	// Index makes the request a blocking query. It returns when the requested data changes after this index, or after
	// Wait. If Index is 0, the request returns immediately.
	Index uint64
	Wait  time.Duration // defaults to DefaultWait and is capped at MaxWait
	// Stale allows any server to answer, not just the leader. The data may then be out of date.
	Stale  bool
	Prefix string // filters list results by ID or name prefix
	// Awake, if set, is called after the wait and before the data is read. Requests that arrive before it is called can
	// share the result. It is not sent over the network.
	Awake func()
}

const (
	DefaultWait = 5 * time.Minute
	MaxWait     = 10 * time.Minute
)

// ReadMeta is returned with the result of a read.
type ReadMeta struct {
	Index uint64 // pass it as Query.Index to wait for the next change; never 0
	Stale bool   // the server did not check that it has the latest data
}

// WriteMeta is passed with every user write.
type WriteMeta struct {
	// RequestID makes a write idempotent. A repeated request with the same ID and body returns the first result without
	// writing again. Reusing an ID with a different body is a conflict. The ID is optional and limited to 64 bytes.
	RequestID string
	Who       string // user name, recorded with the change
}

// LogRequest selects logs of an allocation.
type LogRequest struct {
	Stream string // "stdout", "stderr", or "" for both in the order they were written
	Tail   int    // number of past lines to start with, or -1 for all
	Follow bool   // stream new lines until the allocation is terminal or the context is done
	// Since omits lines that started before this time, by the node's clock. Lines without a known time are always
	// included. The zero time means no limit.
	Since time.Time
	// Timestamps adds the time before each line (see CutLogTime). In this case, only complete lines are sent, unless
	// they are longer than MaxLogLine or their instance has ended.
	Timestamps bool
	// Part selects a sidecar or hook by name. If it is empty, the logs of the main container are returned.
	Part string
	// Runs is set by clients, to follow an allocation across restarts. It isn't part of the HTTP API. nil: all runs.
	Runs *LogRuns
}

// LogRuns selects runs of an allocation by their numbers; see driver.Key.Run.
type LogRuns struct {
	From, Before uint64
	Resumed      bool // the reader has followed the earlier runs, so it expects these from their first line
}

// Contains reports whether a run is selected.
func (r *LogRuns) Contains(run uint64) bool { return r == nil || r.From <= run && run < r.Before }

// MaxLogLine is the size in bytes at which a log line is split, so that output without line breaks can't use up the
// memory of its reader.
const MaxLogLine = 16 << 20

// LogGap takes the place of log lines that were deleted before the reader got to them. It never has a timestamp.
const LogGap = "[cube: log lines are missing here]\n"

// logTime has a fixed width, so that it is unlikely to be confused with an instance's output.
const logTime = "2006-01-02T15:04:05.000000000Z"

// noLogTime marks a line whose time is unknown.
const noLogTime = "- "

// AppendLogTime appends the prefix for LogRequest.Timestamps: the time, or "-" if it is zero, and a space.
func AppendLogTime(b []byte, at time.Time) []byte {
	if at.IsZero() {
		return append(b, noLogTime...)
	}
	return append(at.UTC().AppendFormat(b, logTime), ' ')
}

// CutLogTime splits a log line that was requested with LogRequest.Timestamps. If the time is unknown, at is the zero
// time. If the agent is too old to send times, text is the whole line.
func CutLogTime(line string) (at time.Time, text string) {
	if text, ok := strings.CutPrefix(line, noLogTime); ok {
		return time.Time{}, text
	}
	if len(line) <= len(logTime) || line[len(logTime)] != ' ' {
		return time.Time{}, line
	}
	at, err := time.Parse(logTime, line[:len(logTime)])
	if err != nil {
		return time.Time{}, line
	}
	return at, line[len(logTime)+1:]
}

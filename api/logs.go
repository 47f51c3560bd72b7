package api

import (
	"strings"
	"time"
)

// LogRequest specifies which of an allocation's logs to read.
type LogRequest struct {
	Stream string // "stdout", "stderr", or "" for both in the order they were written
	Tail   int    // number of past lines to start with, or -1 for all
	Follow bool   // stream new lines until the allocation is terminal or the context is done
	// Since, if non-zero, filters out lines that started before this time, according to the node's clock. Lines with no
	// timestamp are always included.
	Since time.Time
	// Timestamps prefixes each line with a timestamp (see CutLogTime). If set, a partial line is held back until it is
	// complete, it exceeds MaxLogLine, or the instance exits.
	Timestamps bool
	// Part selects a sidecar or hook by name. If empty, the main container's logs are returned.
	Part string
	// Run, if positive, selects one run of the instance. The first is 1, and each restart begins another. It can't be
	// combined with Follow.
	Run uint32
	// Runs is set by client agents to follow an allocation across restarts. If nil, all runs are selected. This field
	// is not part of the HTTP API.
	Runs *LogRuns
	// Records requests output in the transcript package's format, which marks gaps and preserves the stream and
	// timestamp of each record. Client agents use it to ship logs, with Tail set to -1. This field is not part of the
	// HTTP API.
	Records bool
	// Unfinished leaves a run's last line without a newline if the program hasn't written one. It only applies to
	// Records, and is not part of the HTTP API.
	Unfinished bool
}

// LogRuns selects a range of an allocation's runs by run number. See driver.Key.Run.
type LogRuns struct {
	From, Before uint64
	// Resumed is set if the reader has been following earlier runs and therefore expects the full output of these runs.
	Resumed bool
}

// Contains reports whether r includes the given run.
func (r *LogRuns) Contains(run uint64) bool {
	if r == nil {
		return true
	}
	return r.From <= run && run < r.Before
}

// MaxLogLine is the maximum length of a log line in bytes. Longer lines are split so that output with no newlines
// cannot exhaust the reader's memory.
const MaxLogLine = 16 << 20

// LogGap is the placeholder for log lines that were deleted before they could be read. It never has a timestamp.
const LogGap = "[cube: log lines are missing here]\n"

// logTime is the layout for log timestamps. Its fixed width makes it unlikely that an instance's own output is mistaken
// for a timestamp.
const logTime = "2006-01-02T15:04:05.000000000Z"

// noLogTime marks a line whose time is unknown.
const noLogTime = "- "

// AppendLogTime appends a timestamp ("-" for the zero time) and a space to b. This is the line prefix used when
// LogRequest.Timestamps is set.
func AppendLogTime(b []byte, at time.Time) []byte {
	if at.IsZero() {
		return append(b, noLogTime...)
	}
	return append(at.UTC().AppendFormat(b, logTime), ' ')
}

// CutLogTime splits a log line requested with LogRequest.Timestamps into its timestamp and text. An unknown timestamp
// is returned as the zero time. If the agent is too old to send timestamps, the entire line is returned as the text.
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

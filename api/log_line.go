package api

import (
	"strings"
	"time"
)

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

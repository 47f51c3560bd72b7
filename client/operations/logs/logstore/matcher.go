package logstore

import (
	"bytes"

	"cube/api"
	"cube/api/logmerge"
)

// maxContextBytes limits the lines that a matcher holds back. A search has a matcher for each running container.
const maxContextBytes = 1 << 20

// matcher gets one run's lines in order. It yields the matches, their context, and notices about what is missing.
type matcher struct {
	search  *search
	from    *Source
	yield   func(api.LogEntry) bool
	stopped bool // the caller needs no more entries

	before      bytes.Buffer // the lines that would be the context of a match in the next line
	beforeLines int
	after       int  // how many more lines are the context of the last match
	inGroup     bool // no line has been left out since the last one that was yielded
}

// addBlock takes whole lines. scratch is a buffer to reuse.
func (m *matcher) addBlock(block []byte, scratch *[]byte) {
	x := m.search
	plain := logmerge.StripColors(block)
	lines := x.pattern.candidates(plain, scratch)
	mayMatch := true
	if x.Context > 0 || len(plain) < len(block) {
		// The candidates lack their neighbors or their colors, so go through all lines. Only note whether there is any
		// candidate.
		mayMatch = false
		for range lines {
			mayMatch = true
			break
		}
		lines = bytes.Lines(block)
	}
	for line := range lines {
		if !x.selectsLine(line) {
			continue
		}
		switch {
		case mayMatch && x.grepMatches(line):
			m.addMatch(line)
		case m.after > 0:
			m.after--
			m.sendLine(line, true)
		case x.Context > 0:
			m.holdBack(line)
		}
	}
}

func (m *matcher) addMatch(line []byte) {
	for held := range bytes.Lines(m.before.Next(m.before.Len())) {
		m.sendLine(held, true)
	}
	m.beforeLines = 0
	m.sendLine(line, false)
	m.after = m.search.Context
}

func (m *matcher) holdBack(line []byte) {
	m.before.Write(line)
	m.beforeLines++
	for m.beforeLines > m.search.Context || m.before.Len() > maxContextBytes {
		m.before.Next(bytes.IndexByte(m.before.Bytes(), '\n') + 1)
		m.beforeLines--
		m.inGroup = false
	}
}

// endGroup keeps context from reaching across missing lines.
func (m *matcher) endGroup() {
	m.before.Reset()
	m.beforeLines = 0
	m.after = 0
	m.inGroup = false
}

func (m *matcher) sendLine(line []byte, context bool) {
	text := string(line[:len(line)-1])
	m.send(api.LogEntry{Instance: m.from.instance(), Slot: int(m.from.Slot), ID: m.from.ID, Time: text[:timeBytes],
		Text: text[textAt:], Context: context, StartsGroup: m.search.Context > 0 && !m.inGroup})
	m.inGroup = true
}

func (m *matcher) send(e api.LogEntry) {
	if !m.stopped {
		m.stopped = !m.yield(e)
	}
}

func (m *matcher) notify(missing api.LogEntry) {
	m.endGroup()
	m.send(missing)
}

func (m *matcher) fail(err error) {
	m.notify(logmerge.NoticeFailed.Entry("failed to read the log of %s (%.8s): %s", m.from.instance(), m.from.ID, err))
}

func (m *matcher) reportGap(s span) {
	if s.GapEnd.IsZero() || !m.search.overlaps(s.GapStart, s.GapEnd) {
		return
	}
	when := "before " + formatTime(s.GapEnd)
	if !s.GapStart.IsZero() {
		when = "between " + formatTime(s.GapStart) + " and " + formatTime(s.GapEnd)
	}
	m.notify(logmerge.NoticeGap.Entry("the log of %s (%.8s) was rotated, so its lines %s may be missing",
		m.from.instance(), m.from.ID, when))
}

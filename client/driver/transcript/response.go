package transcript

import (
	"io"
	"slices"
	"time"

	"cube/api"
)

// Response filters and formats log records for a request. Call the Add method for each available record, oldest first.
// If the request asks for only the last lines of the log, they are buffered in memory until EndHistory is called.
type Response struct {
	to      io.Writer
	request api.LogRequest
	history *Tail  // nil if records are written immediately
	budget  budget // pays for history
	lines   map[Stream]*line
	encoder encoder // only used if request.Records is set

	following bool // The reader is following the log and expects to receive all subsequent output.
	inRun     bool // records have been added for the current run
	inGap     bool // api.LogGap was the last thing written
	inLine    bool // the last write did not end with a newline

	afterCut bool  // the archive has dropped the output before the next record
	cuts     []int // numbers of the lines in history that follow such a cut
}

// line is the state of a stream's current line.
type line struct {
	open    bool // the end of the line has not arrived yet
	skipped bool // the line began before request.Since
	at      time.Time
	held    []byte // buffered text of an incomplete line
	broken  bool   // The line was too long, and part of it has already been flushed.
}

func NewResponse(to io.Writer, r api.LogRequest) *Response {
	a := &Response{to: to, request: r, lines: map[Stream]*line{Stdout: {}, Stderr: {}}}
	a.following = r.Runs != nil && r.Runs.Resumed
	if r.Tail >= 0 {
		a.history = LastLines(r.Tail)
	}
	return a
}

// Add adds the next record. It does not retain r.Text.
func (a *Response) Add(r Record) error {
	if r.Stream == Gap {
		return a.gap()
	}
	a.inRun = true
	if !Wanted(a.request, r.Stream) {
		return nil
	}
	l := a.lines[r.Stream]
	if !l.open {
		l.at = r.At
		l.skipped = !r.At.IsZero() && r.At.Before(a.request.Since)
	}
	l.open = !r.Whole()
	switch {
	case l.skipped:
		return nil
	case a.history != nil:
		a.history.Add(r)
		return a.budget.growTo(a.history.memory())
	}
	return a.write(r)
}

// addSaved is like Add for a record from the archive. It reports the output that the archive has dropped, but only if
// the request reaches back that far.
func (a *Response) addSaved(r Record) error {
	reachesBack := a.request.Since.IsZero() || r.At.After(a.request.Since)
	missing := a.afterCut && r.Stream != Gap && reachesBack
	a.afterCut = r.Stream == Gap
	if missing && a.history != nil {
		a.cuts = append(a.cuts, a.history.added)
	} else if missing && !a.inGap {
		if err := a.writeGap(); err != nil {
			return err
		}
	}
	return a.Add(r)
}

// gap tells the reader that output is missing. It is normal for a run's oldest output to have been deleted, so a gap at
// the start of a run is reported only in follow mode.
func (a *Response) gap() error {
	if a.history != nil || a.inGap {
		return nil
	}
	if !a.inRun && !a.following {
		return nil
	}
	// Flush incomplete lines so that they are not joined to the output after the gap.
	if err := a.EndRun(); err != nil {
		return err
	}
	return a.writeGap()
}

func (a *Response) writeGap() error {
	text := api.LogGap
	if a.request.Records {
		text = gapLine
	}
	if a.inLine {
		text = "\n" + text
	}
	a.inGap = true
	a.inLine = false
	_, err := io.WriteString(a.to, text)
	return err
}

// EndRun marks the end of a run's output. If timestamps or records were requested, it terminates any incomplete line,
// unless the request is for unfinished lines.
func (a *Response) EndRun() error {
	wantsWholeLines := !a.request.Unfinished && (a.request.Timestamps || a.request.Records)
	for _, s := range []Stream{Stdout, Stderr} {
		l := a.lines[s]
		if l.open && wantsWholeLines {
			if err := a.Add(Record{Stream: s, At: l.at, Text: []byte{'\n'}}); err != nil {
				return err
			}
		}
		l.open = false
	}
	a.inRun = false
	return nil
}

// EndHistory flushes the buffered records. Records added afterward are written immediately.
func (a *Response) EndHistory() error {
	a.following = true
	past := a.history
	if past == nil {
		return nil
	}
	a.history = nil
	defer a.budget.release()
	records := past.Records()
	for i, r := range records {
		remaining := len(records) - i
		lineNumber := past.added - remaining
		// A cut only matters if the request wants more lines than follow it.
		if remaining < a.request.Tail && slices.Contains(a.cuts, lineNumber) {
			if err := a.writeGap(); err != nil {
				return err
			}
		}
		if err := a.write(r); err != nil {
			return err
		}
	}
	return nil
}

func (a *Response) write(r Record) error {
	a.inGap = false
	if a.request.Records {
		_, err := a.to.Write(a.encoder.append(nil, r))
		return err
	}
	if !a.request.Timestamps {
		a.inLine = !r.Whole()
		_, err := a.to.Write(r.Text)
		return err
	}
	l := a.lines[r.Stream]
	if len(l.held) == 0 {
		onlyNewline := len(r.Text) == 1 && r.Whole()
		if l.broken && onlyNewline {
			// Everything but the newline has already been flushed, so don't emit an empty line.
			l.broken = false
			return nil
		}
		l.held = api.AppendLogTime(l.held, r.At)
	}
	l.held = append(l.held, r.Text...)
	l.broken = !r.Whole() && len(l.held) >= api.MaxLogLine
	switch {
	case l.broken:
		l.held = append(l.held, '\n')
	case !r.Whole():
		return nil
	}
	_, err := a.to.Write(l.held)
	l.held = l.held[:0]
	return err
}

// Wanted reports whether the request selects the stream.
func Wanted(r api.LogRequest, s Stream) bool {
	switch r.Stream {
	case "stdout":
		return s == Stdout
	case "stderr":
		return s == Stderr
	}
	return true
}

package logstore

import (
	"bytes"
	"context"
	"io"
	"math"
	"time"

	"cube/api"
	"cube/client/driver/transcript"
)

// Container is a log that a driver still has.
type Container struct {
	Source
	// Records opens the whole log, in the format of package transcript. See also api.LogRequest.Unfinished.
	Records func(context.Context) (io.ReadCloser, error)
	// DetectRotation is optional; see driver.SilentRotator.
	DetectRotation func() func(record []byte) bool
}

// Each line of a stored log has a time, a stream and a text, as in "2026-11-23T10:05:01.123000000Z 1 hello".
const (
	timeBytes = 30
	streamAt  = timeBytes + 1
	textAt    = streamAt + 2
)

// lineReader turns a container's records into the lines of a stored log.
type lineReader struct {
	io.Closer
	span    // of the records that were read for the current file
	at      position
	records *transcript.Reader
	rotated func([]byte) bool // nil once it is known whether the log's start is missing
	start   time.Time         // of the first new record
	toEnd   bool              // no read follows this one, so it includes the unfinished lines
	room    int               // Read returns io.EOF after about this many more bytes.
	ready   bytes.Buffer
	inGap   bool
	err     error
}

// open returns the lines after a position. It waits for the first line, so the driver has the log open when it
// returns.
func (c *Container) open(ctx context.Context, from position, toEnd bool) (*lineReader, error) {
	body, err := c.Records(ctx)
	if err != nil {
		return nil, err
	}
	r := &lineReader{Closer: body, records: transcript.NewReader(body), at: from, toEnd: toEnd, room: math.MaxInt}
	if from.Count > 0 {
		r.seek()
	} else if c.DetectRotation != nil {
		r.rotated = c.DetectRotation()
	}
	endsInGap := r.inGap && r.err == io.EOF
	if endsInGap && from.Latest.After(time.Now()) {
		// The position was rotated away, and the records only look old because the clock was set back.
		body.Close()
		from.Latest = time.Time{}
		return c.open(ctx, from, toEnd)
	}
	r.fill(1)
	failed := r.err != nil && r.err != io.EOF
	if failed && r.ready.Len() == 0 {
		body.Close()
		return nil, r.err
	}
	return r, nil
}

// seek skips the records up to the reader's position. If the log no longer has that, there is a gap.
func (r *lineReader) seek() {
	var skipped position
	for skipped.Record != r.at.Record || skipped.Count != r.at.Count {
		var record transcript.Record
		record, r.err = r.records.Next()
		if r.err != nil || record.At.After(r.at.Latest) {
			// Only the count differs if rotation has cut through records that share a time.
			if skipped.Record != r.at.Record {
				r.beginGap()
			}
			if r.err == nil {
				r.add(record)
			}
			return
		}
		if record.Stream != transcript.Gap {
			skipped.advance(record)
		}
	}
}

func (r *lineReader) Read(p []byte) (int, error) {
	r.fill(len(p))
	if r.ready.Len() == 0 && r.err != nil {
		return 0, r.err
	}
	return r.ready.Read(p)
}

func (r *lineReader) fill(bytes int) {
	for r.err == nil && r.ready.Len() < bytes && r.room > 0 {
		var record transcript.Record
		record, r.err = r.records.Next()
		if record.Stream == transcript.Gap {
			r.beginGap()
		} else if r.err == nil {
			r.add(record)
		}
	}
	if r.err == io.EOF && r.toEnd {
		r.endLines()
		r.endGap(time.Now())
	}
}

func (r *lineReader) beginGap() {
	r.endLines()
	r.inGap = true
}

func (r *lineReader) endGap(at time.Time) {
	if !r.inGap {
		return
	}
	r.inGap = false
	r.rotated = nil
	if r.GapEnd.IsZero() {
		r.GapStart = r.at.Latest
	}
	r.GapEnd = at
	r.include(at)
}

func (r *lineReader) add(record transcript.Record) {
	r.endGap(record.At)
	r.include(record.At)
	r.at.advance(record)
	r.room -= textAt + len(record.Text)
	r.start = api.Earliest(r.start, record.At)
	if r.rotated != nil && r.rotated(record.Text) {
		r.rotated = nil
		r.GapEnd = r.start
	}
	line := &r.at.Partial[record.Stream-transcript.Stdout]
	if len(*line)+len(record.Text) > textAt+api.MaxSearchLine+1 {
		r.endLine(line)
	}
	if len(*line) == 0 {
		*line = append(*line, api.FormatLogTime(record.At)...)
		*line = append(*line, ' ', byte(record.Stream), ' ')
	}
	*line = append(*line, bytes.TrimSuffix(record.Text, []byte("\n"))...)
	if record.Whole() {
		r.endLine(line)
	}
}

func (r *lineReader) endLines() {
	for i := range r.at.Partial {
		r.endLine(&r.at.Partial[i])
	}
}

func (r *lineReader) endLine(line *[]byte) {
	if len(*line) == 0 {
		return
	}
	began, _ := api.CutLogTime(string((*line)[:streamAt])) // The line may have begun in an earlier file.
	r.include(began)
	r.ready.Write(append(*line, '\n'))
	*line = (*line)[:0]
}

package logstore

import (
	"bytes"
	"context"
	"io"

	"cube/api"
	"cube/client/driver/transcript"
)

// Container is a log that a driver still has.
type Container struct {
	Source
	// Records opens the whole log, in the format of package transcript.
	Records func(context.Context) (io.ReadCloser, error)
	// Rotated is optional; see driver.SilentRotator.
	Rotated func(record []byte) bool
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
	span    // complete at the end of the log
	records *transcript.Reader
	rotated func([]byte) bool
	partial [2][]byte // the unfinished line of each stream
	ready   bytes.Buffer
	inGap   bool
	err     error
}

// open waits for the first line, by when the driver has the log open. It returns nil if there is none.
func (c *Container) open(ctx context.Context) (*lineReader, error) {
	body, err := c.Records(ctx)
	if err != nil {
		return nil, err
	}
	r := &lineReader{Closer: body, records: transcript.NewReader(body), rotated: c.Rotated}
	if r.fill(1); r.ready.Len() > 0 {
		return r, nil
	}
	body.Close()
	if r.err == io.EOF {
		return nil, nil
	}
	return nil, r.err
}

func (r *lineReader) Read(p []byte) (int, error) {
	if r.fill(len(p)); r.ready.Len() == 0 {
		return 0, r.err
	}
	return r.ready.Read(p)
}

// fill relies on the driver to end a run's last line; see transcript.Response.EndRun.
func (r *lineReader) fill(bytes int) {
	for r.err == nil && r.ready.Len() < bytes {
		var record transcript.Record
		if record, r.err = r.records.Next(); record.Stream == transcript.Gap {
			r.inGap = true
		} else if r.err == nil {
			r.note(record)
			r.add(record)
		}
	}
}

func (r *lineReader) note(record transcript.Record) {
	r.First = api.Earliest(r.First, record.At)
	if record.At.After(r.Last) {
		r.Last = record.At
	}
	if r.inGap {
		r.inGap = false
		r.Rotated = record.At
	}
	if r.Rotated.IsZero() && r.rotated != nil && r.rotated(record.Text) {
		r.Rotated = r.First
	}
}

func (r *lineReader) add(record transcript.Record) {
	line := &r.partial[record.Stream-transcript.Stdout]
	if len(*line)+len(record.Text) > textAt+api.MaxSearchLine+1 {
		r.ready.Write(append(*line, '\n'))
		*line = (*line)[:0]
	}
	if len(*line) == 0 {
		*line = append(append(*line, api.FormatLogTime(record.At)...), ' ', byte(record.Stream), ' ')
	}
	*line = append(*line, record.Text...)
	if record.Whole() {
		r.ready.Write(*line)
		*line = (*line)[:0]
	}
}

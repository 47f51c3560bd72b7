// Package transcript stores instance output on disk. Stdout and stderr are interleaved in arrival order in a single
// human-readable file.
//
// Each line begins with a stream number: 1 for stdout or 2 for stderr. The next character is a space for a complete
// line of output, or + for a fragment of a longer line.
//
// A line such as @2026-11-23T10:05:01.123Z sets the timestamp for the output that follows and is written only when the
// timestamp changes. A "!" line marks deleted output, and a ">" line means that the output continues in the next file.
// Readers ignore all other lines.
package transcript

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"
)

// Stream identifies one of the two output streams.
type Stream byte

const (
	Stdout Stream = '1'
	Stderr Stream = '2'
	// Gap marks an empty record that stands in for deleted output from either stream.
	Gap Stream = '!'
)

// maxText is the maximum record size in bytes. Longer lines are split to bound the reader's memory usage.
const maxText = 16 << 10

// Record is either a complete line of output, including the newline, or a fragment of a longer line.
type Record struct {
	Stream Stream
	At     time.Time // when the output was written; zero if unknown
	Text   []byte
}

// Whole reports whether the record ends a line.
func (r Record) Whole() bool { return len(r.Text) > 0 && r.Text[len(r.Text)-1] == '\n' }

const (
	timeMark      = '@'
	timeFormat    = time.RFC3339Nano
	gapLine       = "!\n"
	continuedLine = ">\n"
)

// encoder encodes records in the on-disk format. Each file needs its own encoder.
type encoder struct{ at time.Time } // time of the previous record

// append appends the encoded record to b.
func (e *encoder) append(b []byte, r Record) []byte {
	if !r.At.IsZero() && !r.At.Equal(e.at) {
		e.at = r.At
		b = append(b, timeMark)
		b = r.At.UTC().AppendFormat(b, timeFormat)
		b = append(b, '\n')
	}
	b = append(b, byte(r.Stream))
	if r.Whole() {
		b = append(b, ' ')
		return append(b, r.Text...)
	}
	b = append(b, '+')
	b = append(b, r.Text...)
	return append(b, '\n')
}

// Split splits a stream's output into records and calls fn with each of them. The records' Text fields alias p.
func Split(s Stream, at time.Time, p []byte, fn func(Record) error) error {
	for len(p) > 0 {
		n := min(len(p), maxText)
		if i := bytes.IndexByte(p[:n], '\n'); i >= 0 {
			n = i + 1
		}
		if err := fn(Record{Stream: s, At: at, Text: p[:n]}); err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}

// Reader reads records from a file that may still be growing.
type Reader struct {
	r    *bufio.Reader
	part []byte // partial line read so far
	at   time.Time

	continued bool // this file is complete; output continues in the next file
}

func NewReader(r io.Reader) *Reader { return &Reader{r: bufio.NewReaderSize(r, 2*maxText)} }

// Next returns the next record, whose text is valid only until the next call. At the end of the file, Next returns
// io.EOF; it can be called again once more data is written. Invalid lines, such as those left by a power failure, are
// skipped.
func (r *Reader) Next() (Record, error) {
	for {
		line, err := r.r.ReadSlice('\n')
		switch {
		case errors.Is(err, io.EOF):
			r.part = append(r.part, line...)
			return Record{}, io.EOF
		case errors.Is(err, bufio.ErrBufferFull): // the line is too long for a record, so skip it
			r.part = append(r.part[:0], 'x') // No stream is called x, so parse rejects the rest of the line.
			continue
		case err != nil:
			return Record{}, fmt.Errorf("failed to read saved output: %w", err)
		}
		if len(r.part) > 0 {
			line = append(r.part, line...)
			r.part = nil
		}
		switch string(line) {
		case gapLine:
			return Record{Stream: Gap}, nil
		case continuedLine:
			r.continued = true
		}
		if line[0] == timeMark {
			if at, err := time.Parse(timeFormat, string(line[1:len(line)-1])); err == nil {
				r.at = at
			}
			continue
		}
		if record, ok := parse(line); ok {
			record.At = r.at
			return record, nil
		}
	}
}

func parse(line []byte) (Record, bool) {
	if len(line) < 3 {
		return Record{}, false
	}
	s := Stream(line[0])
	if s != Stdout && s != Stderr {
		return Record{}, false
	}
	switch line[1] {
	case ' ':
		return Record{Stream: s, Text: line[2:]}, true
	case '+':
		return Record{Stream: s, Text: line[2 : len(line)-1]}, true
	}
	return Record{}, false
}

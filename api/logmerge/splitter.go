package logmerge

import (
	"bytes"

	"cube/api"
)

// maxPartial is the maximum number of bytes buffered per line. Longer lines are emitted in chunks. Timestamped lines
// are split by the node before they reach this size.
const maxPartial = 2 * api.MaxLogLine

// Splitter is a writer that splits its input into lines.
type Splitter struct {
	// OnLine is called for every line, without the trailing newline. The slice is only valid during the call. omitted
	// is the number of bytes that were dropped because of Limit.
	OnLine func(line []byte, omitted int) error
	// Limit, if positive, is the number of bytes to keep of each line.
	Limit int

	partial []byte
	omitted int
}

// Write implements io.Writer.
func (s *Splitter) Write(b []byte) (int, error) {
	n := len(b)
	for len(b) > 0 {
		text, rest, complete := bytes.Cut(b, []byte{'\n'})
		if room := s.Limit - len(s.partial); s.Limit > 0 && len(text) > room {
			s.omitted += len(text) - room
			text = text[:room]
		}
		s.partial = append(s.partial, text...)
		if !complete && len(s.partial) < maxPartial {
			break
		}
		if err := s.flush(); err != nil {
			return 0, err
		}
		b = rest
	}
	return n, nil
}

// Close flushes the final line if it has no trailing newline.
func (s *Splitter) Close() error {
	if len(s.partial) == 0 {
		return nil
	}
	return s.flush()
}

func (s *Splitter) flush() error {
	line, omitted := s.partial, s.omitted
	s.discard()
	return s.OnLine(line, omitted)
}

// discard drops the incomplete line.
func (s *Splitter) discard() {
	s.partial = s.partial[:0]
	s.omitted = 0
}

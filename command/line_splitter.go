package command

import (
	"bytes"

	"cube/api"
)

// maxLogLine is the maximum number of bytes buffered per line. Longer lines are emitted in chunks. Timestamped lines
// are split by the node before they reach this size.
const maxLogLine = 2 * api.MaxLogLine

// lineSplitter is a writer that calls onLine for every line, without the trailing newline. The slice is only valid
// during the call.
type lineSplitter struct {
	onLine  func(line []byte) error
	partial []byte
}

// Write implements io.Writer.
func (s *lineSplitter) Write(b []byte) (int, error) {
	n := len(b)
	for len(b) > 0 {
		end := bytes.IndexByte(b, '\n')
		if end < 0 {
			s.partial = append(s.partial, b...)
			if len(s.partial) < maxLogLine {
				return n, nil
			}
			b = nil
		} else {
			s.partial = append(s.partial, b[:end]...)
			b = b[end+1:]
		}
		if err := s.flush(); err != nil {
			return 0, err
		}
	}
	return n, nil
}

// Close flushes the final line if it has no trailing newline.
func (s *lineSplitter) Close() error {
	if len(s.partial) == 0 {
		return nil
	}
	return s.flush()
}

func (s *lineSplitter) flush() error {
	line := s.partial
	s.partial = s.partial[:0]
	return s.onLine(line)
}

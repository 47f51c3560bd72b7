package web

import "encoding/binary"

// The parts of HTTP/2's framing that tell when a stream begins and ends (RFC 9113, sections 4.1 and 6).
const (
	frameHeaderBytes = 9

	frameData         = 0x0
	frameHeaders      = 0x1
	frameReset        = 0x3
	frameSettings     = 0x4
	frameGoAway       = 0x7
	frameContinuation = 0x9

	flagEndStream  = 0x1
	flagEndHeaders = 0x4
	flagPadded     = 0x8
	flagPriority   = 0x20

	priorityBytes = 5
)

// frame is an HTTP/2 frame.
type frame struct {
	kind, flags byte
	stream      uint32
	length      int
	payload     []byte // only of header frames, and only if the scanner keeps them
}

func (f *frame) has(flag byte) bool { return f.flags&flag != 0 }

// fields returns the encoded header fields of a HEADERS or CONTINUATION frame, or false if the frame is invalid.
func (f *frame) fields() (_ []byte, ok bool) {
	if f.kind == frameContinuation {
		return f.payload, true
	}
	start, end := 0, len(f.payload)
	if f.has(flagPadded) {
		if end == 0 {
			return nil, false
		}
		start++
		end -= int(f.payload[0])
	}
	if f.has(flagPriority) {
		start += priorityBytes
	}
	if start > end {
		return nil, false
	}
	return f.payload[start:end], true
}

// goAway returns a GOAWAY frame without an error.
func goAway(lastStream uint32) []byte {
	data := binary.BigEndian.AppendUint32([]byte{0, 0, 8, frameGoAway, 0, 0, 0, 0, 0}, lastStream)
	return append(data, 0, 0, 0, 0)
}

// frameScanner finds the frames in bytes that pass by. http2.Framer is unsuitable, because it pulls its input, and
// would need a goroutine and a copy of all data.
type frameScanner struct {
	keepHeaders bool // This needs no limit, because net/http reads none of a frame that is too large.

	header    []byte
	current   frame
	remaining int // of its payload
}

// next consumes data up to the end of the next frame. The frame is nil if data ends first. It is valid until the next
// call.
func (s *frameScanner) next(data []byte) (_ *frame, rest []byte) {
	if missing := frameHeaderBytes - len(s.header); missing > 0 {
		if len(data) < missing {
			s.header = append(s.header, data...)
			return nil, nil
		}
		s.header = append(s.header, data[:missing]...)
		data = data[missing:]
		s.remaining = int(binary.BigEndian.Uint32(s.header) >> 8) // The length has 24 bits.
		const reservedBit = 1 << 31
		s.current = frame{
			kind:    s.header[3],
			flags:   s.header[4],
			length:  s.remaining,
			stream:  binary.BigEndian.Uint32(s.header[5:]) &^ reservedBit,
			payload: s.current.payload[:0],
		}
	}
	n := min(s.remaining, len(data))
	hasFields := s.current.kind == frameHeaders || s.current.kind == frameContinuation
	if s.keepHeaders && hasFields {
		s.current.payload = append(s.current.payload, data[:n]...)
	}
	s.remaining -= n
	if s.remaining > 0 {
		return nil, nil
	}
	s.header = s.header[:0]
	return &s.current, data[n:]
}

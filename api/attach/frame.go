package attach

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// kind identifies a frame's type.
type kind byte

const (
	kindStdin     kind = 'i' // standard input
	kindEOF       kind = 'e' // end of input
	kindSize      kind = 's' // terminal size: rows and columns, two bytes each
	kindSignal    kind = 'g' // name of a signal to send to the command, such as SIGTERM
	kindStdout    kind = 'o' // standard output
	kindStderr    kind = 'r' // standard error
	kindWindow    kind = 'w' // window update: how many more bytes of input the client may send (four bytes)
	kindExit      kind = 'x' // exit status as JSON; the node's last frame
	kindKeepalive kind = 'h' // keepalive; no payload
)

const (
	headerBytes = 5
	// maxPayload is the maximum size of a frame's payload in bytes.
	maxPayload = 32 << 10
)

var errProtocol = errors.New("protocol error on the connection to the command")

func frame(k kind, payload []byte) []byte {
	f := make([]byte, headerBytes, headerBytes+len(payload))
	f[0] = byte(k)
	binary.BigEndian.PutUint32(f[1:], uint32(len(payload)))
	return append(f, payload...)
}

type frameReader struct {
	in      io.Reader
	header  [headerBytes]byte
	payload [maxPayload]byte
}

// next returns the next frame. The payload is valid until the next call.
func (r *frameReader) next() (kind, []byte, error) {
	if _, err := io.ReadFull(r.in, r.header[:]); err != nil {
		return 0, nil, err
	}
	n := binary.BigEndian.Uint32(r.header[1:])
	if n > maxPayload {
		return 0, nil, fmt.Errorf("%w: invalid frame length of %d bytes", errProtocol, n)
	}
	if _, err := io.ReadFull(r.in, r.payload[:n]); err != nil {
		return 0, nil, err
	}
	return kind(r.header[0]), r.payload[:n], nil
}

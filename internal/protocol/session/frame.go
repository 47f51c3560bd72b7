package session

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"cube/api"
)

// After the handshake, a session consists of frames:
//
//	kind, 1 byte | number of the call, 4 bytes big-endian | length of the body, 4 bytes big-endian | body
//
// An unknown frame kind terminates the session.
const (
	frameCall     = 1 // body: method name length (1 byte), method name, request
	frameResponse = 2 // body: the response
	frameError    = 3 // body: the error code, a newline, the message
	frameCancel   = 4 // the caller is no longer waiting
	framePing     = 5 // body: the ping interval in milliseconds, or empty if sent by the dialing side
	framePong     = 6
	frameMux      = 7 // body: yamux data

	frameHeader = 9
	// maxFrame is the maximum size of a frame body. The largest messages are a fully loaded node's registration and the
	// response to its first poll.
	maxFrame = 64 << 20
	// maxPrealloc limits how much memory is allocated for a frame body before any of it has been received.
	maxPrealloc = 64 << 10
	// bodyGrowth limits that memory afterward, as a multiple of what has been received.
	bodyGrowth = 4
	// maxQueued is the size of the write queue, in bytes. Senders block when it is full.
	maxQueued = 1 << 20
	// readBuffer is just large enough for the frames exchanged on an idle session. Larger bodies bypass the buffer.
	readBuffer = 1 << 10
)

// frame encodes a frame, concatenating parts to form the body.
func frame(kind byte, call uint32, parts ...[]byte) []byte {
	size := 0
	for _, p := range parts {
		size += len(p)
	}
	f := make([]byte, 0, frameHeader+size)
	f = append(f, kind)
	f = binary.BigEndian.AppendUint32(f, call)
	f = binary.BigEndian.AppendUint32(f, uint32(size))
	for _, p := range parts {
		f = append(f, p...)
	}
	return f
}

// frameReader reads frames. It is not safe for concurrent use.
type frameReader struct {
	r      *bufio.Reader
	header [frameHeader]byte
}

func newFrameReader(r io.Reader) *frameReader {
	return &frameReader{r: bufio.NewReaderSize(r, readBuffer)}
}

// next returns the next frame. The caller owns the body.
func (f *frameReader) next() (kind byte, call uint32, body []byte, err error) {
	if _, err := io.ReadFull(f.r, f.header[:]); err != nil {
		return 0, 0, nil, err
	}
	kind, call = f.header[0], binary.BigEndian.Uint32(f.header[1:])
	size := int(binary.BigEndian.Uint32(f.header[5:]))
	if size > maxFrame {
		return 0, 0, nil, fmt.Errorf("%w: invalid frame length of %d bytes", errProtocol, size)
	}
	for len(body) < size && err == nil {
		longer := make([]byte, min(size, max(maxPrealloc, bodyGrowth*len(body))))
		received := copy(longer, body)
		_, err = io.ReadFull(f.r, longer[received:])
		body = longer
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return kind, call, body, err
}

// frameWriter writes frames without a dedicated goroutine. If the connection is idle, the caller sends its own frame,
// followed by any frames that were queued in the meantime. Otherwise it queues the frame and returns.
type frameWriter struct {
	conn    net.Conn
	onWrite func() // called after each write

	mu    sync.Mutex
	space sync.Cond // space is signaled when the queue is drained or err is set.
	busy  bool      // true while a goroutine is writing
	queue []byte
	err   error // the first write error
}

func newFrameWriter(conn net.Conn, onWrite func()) *frameWriter {
	w := &frameWriter{conn: conn, onWrite: onWrite}
	w.space.L = &w.mu
	return w
}

// write sends or queues f, which must not be modified afterward. If a queued frame later fails to send, the session is
// closed.
func (w *frameWriter) write(f []byte) error {
	w.mu.Lock()
	for w.err == nil && len(w.queue) > maxQueued {
		w.space.Wait()
	}
	if w.err != nil {
		w.mu.Unlock()
		return w.err
	}
	if w.busy {
		w.queue = append(w.queue, f...)
		w.mu.Unlock()
		return nil
	}
	w.busy = true
	for len(f) > 0 {
		w.mu.Unlock()
		err := w.put(f)
		w.mu.Lock()
		f, w.queue = w.queue, nil
		if err != nil {
			w.err, f = err, nil
		}
		w.space.Broadcast()
	}
	w.busy = false
	err := w.err
	w.mu.Unlock()
	return err
}

// put writes b in pieces, each with its own deadline, so that a large frame doesn't time out on a slow connection.
func (w *frameWriter) put(b []byte) error {
	for piece := range slices.Chunk(b, maxPrealloc) {
		if err := w.conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
			return err
		}
		if _, err := w.conn.Write(piece); err != nil {
			return err
		}
		w.onWrite()
	}
	return nil
}

func tooLarge(method string, size int) error {
	return api.Errorf(api.CodeTooLarge, "%s: the message is %d bytes; the limit is %d", method, size, maxFrame)
}

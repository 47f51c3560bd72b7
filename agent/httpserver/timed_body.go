package httpserver

import (
	"errors"
	"io"
	"net/http"
	"time"
)

// A caller must send bodyChunk bytes of a request's body within bodyTimeout, so a trickle can't hold a transfer slot.
const (
	bodyChunk   = 32 << 10
	bodyTimeout = 60 * time.Second
)

// timedBody is a request body that fails once it arrives too slowly. Only a handler that reads it extends the deadline,
// so a caller without credentials gets bodyTimeout in all. Package stall doesn't serve here, because a context can't
// interrupt the read.
type timedBody struct {
	io.ReadCloser
	control  *http.ResponseController
	received int // bytes since the deadline was set
}

func newTimedBody(w http.ResponseWriter, r *http.Request) io.ReadCloser {
	b := &timedBody{ReadCloser: r.Body, control: http.NewResponseController(w)}
	b.setDeadline(time.Now().Add(bodyTimeout))
	return b
}

// setDeadline sets the read deadline. The error is ignored because the call only fails when there is no underlying
// connection, as in handler tests.
func (b *timedBody) setDeadline(t time.Time) { _ = b.control.SetReadDeadline(t) }

func (b *timedBody) Read(p []byte) (int, error) {
	if b.received >= bodyChunk {
		b.received = 0
		b.setDeadline(time.Now().Add(bodyTimeout))
	}
	n, err := b.ReadCloser.Read(p)
	b.received += n
	if errors.Is(err, io.EOF) {
		// Clear the deadline so that it can't abort the request while a long response is being written.
		b.setDeadline(time.Time{})
	}
	return n, err
}

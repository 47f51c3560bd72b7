package agent

import (
	"errors"
	"io"
	"net/http"
	"time"
)

// bodyTimeout is the timeout for reading a request body; for snapshot uploads, it resets after each read.
const bodyTimeout = 60 * time.Second

// timedBody wraps a request body and enforces bodyTimeout, either on the body as a whole or, if perRead is set, on each
// read.
type timedBody struct {
	io.ReadCloser
	control *http.ResponseController
	perRead bool
}

func newTimedBody(w http.ResponseWriter, body io.ReadCloser, perRead bool) io.ReadCloser {
	b := &timedBody{ReadCloser: body, control: http.NewResponseController(w), perRead: perRead}
	b.setDeadline(time.Now().Add(bodyTimeout))
	return b
}

// setDeadline sets the read deadline. The error is ignored because the call only fails when there is no underlying
// connection, as in handler tests.
func (b *timedBody) setDeadline(t time.Time) { _ = b.control.SetReadDeadline(t) }

func (b *timedBody) Read(p []byte) (int, error) {
	if b.perRead {
		b.setDeadline(time.Now().Add(bodyTimeout))
	}
	n, err := b.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		// Clear the deadline so that it can't abort the request while a long response is being written.
		b.setDeadline(time.Time{})
	}
	return n, err
}

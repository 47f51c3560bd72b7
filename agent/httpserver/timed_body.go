package httpserver

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"time"
)

const (
	// bodyTimeout is the timeout for reading a request body; for uploads, it resets after each read.
	bodyTimeout = 60 * time.Second
	// chunkTimeout is the timeout for uploading an image chunk. Each upload occupies one of the server's few transfer
	// slots. A full chunk needs about 230 kbit/s to arrive in time.
	chunkTimeout = 5 * time.Minute
)

// timedBody wraps a request body. It fails if a read takes longer than bodyTimeout, or if the overall deadline passes.
type timedBody struct {
	io.ReadCloser
	control *http.ResponseController
	end     time.Time // the deadline for the whole body; zero if there is none
	perRead bool      // each read extends the deadline
}

func newTimedBody(w http.ResponseWriter, r *http.Request) io.ReadCloser {
	b := &timedBody{ReadCloser: r.Body, control: http.NewResponseController(w), perRead: r.Method == http.MethodPut}
	switch {
	case !b.perRead:
		b.end = time.Now().Add(bodyTimeout)
	case strings.HasPrefix(r.URL.Path, "/v1/images/"):
		b.end = time.Now().Add(chunkTimeout)
	}
	b.setDeadline(b.nextDeadline())
	return b
}

func (b *timedBody) nextDeadline() time.Time {
	next := time.Now().Add(bodyTimeout)
	if !b.end.IsZero() && b.end.Before(next) {
		return b.end
	}
	return next
}

// setDeadline sets the read deadline. The error is ignored because the call only fails when there is no underlying
// connection, as in handler tests.
func (b *timedBody) setDeadline(t time.Time) { _ = b.control.SetReadDeadline(t) }

func (b *timedBody) Read(p []byte) (int, error) {
	if b.perRead {
		b.setDeadline(b.nextDeadline())
	}
	n, err := b.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		// Clear the deadline so that it can't abort the request while a long response is being written.
		b.setDeadline(time.Time{})
	}
	return n, err
}

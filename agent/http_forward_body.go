package agent

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"sync/atomic"

	"cube/api"
)

// maxForwardBody limits the size of request bodies, which are buffered in memory for retries. The largest
// legitimate bodies are node inventories, at about a third of this limit. Snapshots are streamed and never retried.
const maxForwardBody = 16 << 20

// replayBody buffers a request body in memory so that the request can be retried. PUT bodies (snapshots) are streamed
// instead and can only be sent once.
type replayBody struct {
	buffered   []byte
	stream     io.ReadCloser // nil if the body is buffered
	length     int64
	replayable bool
}

func newReplayBody(r *http.Request) (*replayBody, error) {
	if r.Body == nil || r.Body == http.NoBody {
		return &replayBody{replayable: true}, nil
	}
	if r.Method == http.MethodPut {
		return &replayBody{stream: r.Body, length: r.ContentLength}, nil
	}
	buffered, err := io.ReadAll(io.LimitReader(r.Body, maxForwardBody+1))
	if err != nil {
		return nil, bodyError(err)
	}
	if len(buffered) > maxForwardBody {
		return nil, api.Errorf(api.CodeTooLarge, "the request body must not exceed %d bytes", maxForwardBody)
	}
	return &replayBody{buffered: buffered, length: int64(len(buffered)), replayable: true}, nil
}

func (b *replayBody) reader() io.ReadCloser {
	if b.stream != nil {
		return b.stream
	}
	return io.NopCloser(bytes.NewReader(b.buffered))
}

// senderBody wraps a request body that is being forwarded to another agent. It records read errors so that failures on
// the sender's side can be told apart from upstream failures.
type senderBody struct {
	io.ReadCloser
	readErr atomic.Pointer[error]
}

func (b *senderBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		b.readErr.Store(&err)
	}
	return n, err
}

// bodyError returns the API error for a request body that could not be read.
func bodyError(err error) error {
	var tooLarge *http.MaxBytesError
	if errors.As(err, &tooLarge) {
		return api.Errorf(api.CodeTooLarge, "the request body must not exceed %d bytes", tooLarge.Limit)
	}
	return api.Errorf(api.CodeInvalid, "failed to read request body: %w", err)
}

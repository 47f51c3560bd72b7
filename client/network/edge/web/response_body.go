package web

import (
	"io"
	"net/http"
	"time"

	"cube/client/network/edge/table"
)

// responseBody wraps a response body that is being sent to the client. It counts toward the backend's load until it is
// closed.
type responseBody struct {
	source  io.ReadCloser
	backend *table.Backend      // nil if the response comes from a server
	cancel  func()              // nil once the body is closed
	client  http.ResponseWriter // if set, each write to the client must complete within idleTimeout
	// readAhead is set if the transport keeps receiving during a write to the client. Between reads, it is charged for
	// the data that may arrive.
	readAhead *requestCharge
	paid      int64
}

func (b *responseBody) Read(p []byte) (int, error) {
	if b.readAhead != nil {
		b.readAhead.add(-b.paid)
		b.paid = maxUnreadResponse
		defer b.readAhead.add(b.paid)
	}
	if b.client == nil {
		return b.source.Read(p)
	}
	// The time spent waiting for the instance doesn't count toward the client's timeout.
	control := http.NewResponseController(b.client)
	_ = control.SetWriteDeadline(time.Time{})
	n, err := b.source.Read(p)
	_ = control.SetWriteDeadline(time.Now().Add(idleTimeout))
	return n, err
}

// Close closes the body and releases the backend. It can be called more than once, and on the zero value.
func (b *responseBody) Close() error {
	if b.cancel == nil {
		return nil
	}
	defer b.cancel()
	b.cancel = nil
	if b.backend != nil {
		b.backend.Release()
	}
	return b.source.Close()
}

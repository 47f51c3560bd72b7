package attach

import (
	"context"
	"fmt"
	"io"
	"sync"
)

// window is the maximum number of input bytes that can be sent but not yet read by the command. It is large enough
// to saturate a fast connection.
const window = 256 << 10

// input buffers the command's standard input. Flow control bounds the buffer to the window size, so the connection's
// read loop never blocks on the command.
type input struct {
	ctx context.Context
	ack func(n int) error // tells the client that it may send n more bytes

	mu      sync.Mutex // guards the fields below
	buffer  []byte
	ended   bool // no more data will arrive
	closed  bool
	read    int           // bytes read since the last window update
	changed chan struct{} // signaled when the input's state changes; buffer size 1
}

func newInput(ctx context.Context, ack func(int) error) *input {
	return &input{ctx: ctx, ack: ack, changed: make(chan struct{}, 1)}
}

func (i *input) wake() {
	select {
	case i.changed <- struct{}{}:
	default:
	}
}

// add appends received data. It never blocks.
func (i *input) add(p []byte) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	switch {
	case i.closed:
		return nil
	case i.ended || len(i.buffer)+len(p) > window:
		return fmt.Errorf("%w: input exceeds the flow control window", errProtocol)
	}
	i.buffer = append(i.buffer, p...)
	i.wake()
	return nil
}

// end marks the end of the input.
func (i *input) end() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.ended = true
	i.wake()
}

// Read returns input for the command. It must not be called concurrently.
func (i *input) Read(p []byte) (int, error) {
	for {
		i.mu.Lock()
		if i.closed {
			i.mu.Unlock()
			return 0, io.ErrClosedPipe
		}
		if len(i.buffer) > 0 {
			n := copy(p, i.buffer)
			i.buffer = i.buffer[n:]
			i.read += n
			freed := 0
			if i.read >= window/2 || len(i.buffer) == 0 {
				freed, i.read = i.read, 0
			}
			i.mu.Unlock()
			if freed > 0 {
				if err := i.ack(freed); err != nil {
					return n, err
				}
			}
			return n, nil
		}
		ended := i.ended
		i.mu.Unlock()
		if ended {
			return 0, io.EOF
		}
		select {
		case <-i.changed:
		case <-i.ctx.Done():
			return 0, context.Cause(i.ctx)
		}
	}
}

// Close discards any buffered data and unblocks Read.
func (i *input) Close() error {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.closed, i.buffer = true, nil
	i.wake()
	return nil
}

// sendWindow counts how many bytes of input the client may still send.
type sendWindow struct {
	mu        sync.Mutex
	remaining int
	grown     chan struct{} // signaled when the window grows; buffer size 1
}

func newSendWindow() *sendWindow {
	return &sendWindow{remaining: window, grown: make(chan struct{}, 1)}
}

// grow handles a window update.
func (a *sendWindow) grow(n int) {
	a.mu.Lock()
	a.remaining += n
	a.mu.Unlock()
	select {
	case a.grown <- struct{}{}:
	default:
	}
}

// wait blocks until the send window is open and returns the number of bytes that may be sent, up to limit.
func (a *sendWindow) wait(ctx context.Context, limit int) (int, error) {
	for {
		a.mu.Lock()
		n := min(a.remaining, limit)
		a.mu.Unlock()
		if n > 0 {
			return n, nil
		}
		select {
		case <-a.grown:
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
	}
}

func (a *sendWindow) consume(n int) {
	a.mu.Lock()
	a.remaining -= n
	a.mu.Unlock()
}

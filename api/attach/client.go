package attach

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"syscall"

	"cube/api"
)

// Client connects a user's terminal to a command.
type Client struct {
	// Stdin is forwarded to the command until EOF. It may be nil. If a Read is still blocked when the command exits,
	// its goroutine keeps running until the Read returns.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Resize         <-chan api.WindowSize // can be nil
	Signals        <-chan syscall.Signal // can be nil
}

// Run forwards input and output until the command exits, then closes conn and returns the exit code. If err is non-nil,
// the exit code is only meaningful if it is 126 or 127, indicating that the command could not be started. If ctx is
// canceled, Run stops the command without waiting for it to exit.
func (c *Client) Run(ctx context.Context, conn io.ReadWriteCloser) (code int, err error) {
	ep := newEndpoint(ctx, conn)
	stop := context.AfterFunc(ep.ctx, func() { conn.Close() })
	defer stop()
	credit, exited := newSendWindow(), make(chan struct{})
	// Write errors can be ignored because the read loop will get either the exit status or a more useful error.
	ep.start(func(error) {})
	ep.wg.Go(func() { ep.keepAlive(exited) })
	ep.wg.Go(func() { c.control(ep, exited) })
	if c.Stdin != nil {
		go func() { _ = c.input(ep, credit) }() // write errors are ignored, see above
	}

	status := ExitStatus{Code: -1}
	err = ep.read(func(k kind, payload []byte) error { return c.handleFrame(k, payload, credit, &status) })
	if errors.Is(err, errExited) {
		err = nil
	} else if why := context.Cause(ep.ctx); why != nil {
		err = why
	}
	close(exited)
	ep.cancel(errExited)
	conn.Close()
	close(ep.quit)
	ep.wg.Wait()
	if err == nil && status.Error != nil {
		err = status.Error
	}
	return status.Code, err
}

// errExited stops the read loop once the exit status has been received.
var errExited = errors.New("the command has exited")

// handleFrame handles a frame from the node.
func (c *Client) handleFrame(k kind, payload []byte, credit *sendWindow, status *ExitStatus) error {
	switch k {
	case kindStdout:
		return write(c.Stdout, payload)
	case kindStderr:
		return write(c.Stderr, payload)
	case kindWindow:
		if len(payload) != 4 {
			return fmt.Errorf("%w: invalid window update of %d bytes", errProtocol, len(payload))
		}
		credit.grow(int(binary.BigEndian.Uint32(payload)))
	case kindExit:
		if err := json.Unmarshal(payload, status); err != nil {
			return fmt.Errorf("%w: %w", errProtocol, err)
		}
		return errExited
	case kindKeepalive:
	default:
		return fmt.Errorf("%w: unknown frame type %d", errProtocol, k)
	}
	return nil
}

func write(w io.Writer, p []byte) error {
	if _, err := w.Write(p); err != nil {
		return fmt.Errorf("failed to write the command's output: %w", err)
	}
	return nil
}

// input sends Stdin to the node, subject to flow control.
func (c *Client) input(ep *endpoint, credit *sendWindow) error {
	buffer := make([]byte, maxPayload)
	for {
		n, err := credit.wait(ep.ctx, len(buffer))
		if err != nil {
			return err
		}
		n, err = c.Stdin.Read(buffer[:n])
		if n > 0 {
			credit.consume(n)
			if err := ep.send(kindStdin, buffer[:n]); err != nil {
				return err
			}
		}
		if err != nil {
			return ep.send(kindEOF, nil) // send EOF on read errors too, since no more input will follow
		}
	}
}

// control forwards signals and terminal resize events.
func (c *Client) control(ep *endpoint, exited <-chan struct{}) {
	sizes, signals := c.Resize, c.Signals
	for {
		var err error
		select {
		case size, ok := <-sizes:
			if !ok {
				sizes = nil
				continue
			}
			rows := binary.BigEndian.AppendUint16(nil, size.Rows)
			err = ep.send(kindSize, binary.BigEndian.AppendUint16(rows, size.Columns))
		case n, ok := <-signals:
			if !ok {
				signals = nil
				continue
			}
			err = ep.send(kindSignal, []byte(signalName(n)))
		case <-exited:
			return
		case <-ep.ctx.Done():
			return
		}
		if err != nil {
			return
		}
	}
}

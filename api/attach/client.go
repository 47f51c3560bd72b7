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
	// Stdin is sent to the command until it ends. nil means no input. If a Read is still blocked when the command
	// exits, its goroutine keeps running until the Read returns.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Resize         <-chan api.WindowSize // can be nil
	Signals        <-chan syscall.Signal // can be nil
}

// Run forwards input and output until the command has exited. Then it closes conn and returns the command's exit code.
// If Run returns an error, the exit code is only valid if it is 126 or 127, which mean that the command could not be
// started. If ctx is canceled, Run stops the command, but does not wait for it to exit.
func (c *Client) Run(ctx context.Context, conn io.ReadWriteCloser) (code int, err error) {
	l := newLink(ctx, conn)
	stop := context.AfterFunc(l.life, func() { conn.Close() })
	defer stop()
	free, exited := newSendWindow(), make(chan struct{})
	l.start(func(error) {}) // ignore write errors: reading returns the exit status or a better error
	l.all.Go(func() { l.watch(exited) })
	l.all.Go(func() { c.control(l, exited) })
	if c.Stdin != nil {
		go func() { _ = c.input(l, free) }() // write errors are ignored, see above
	}

	end := exitStatus{Code: -1}
	err = l.read(func(k kind, payload []byte) error { return c.take(k, payload, free, &end) })
	if errors.Is(err, errExited) {
		err = nil
	} else if why := context.Cause(l.life); why != nil {
		err = why
	}
	close(exited)
	l.end(errExited)
	conn.Close()
	close(l.quit)
	l.all.Wait()
	if err == nil && end.Error != nil {
		err = end.Error
	}
	return end.Code, err
}

// errExited stops the reading of frames after the exit status has arrived.
var errExited = errors.New("the command has exited")

// take handles a frame from the node.
func (c *Client) take(k kind, payload []byte, free *sendWindow, end *exitStatus) error {
	switch k {
	case kindOutput:
		return write(c.Stdout, payload)
	case kindErrors:
		return write(c.Stderr, payload)
	case kindWindow:
		if len(payload) != 4 {
			return fmt.Errorf("%w: invalid window update of %d bytes", errProtocol, len(payload))
		}
		free.grow(int(binary.BigEndian.Uint32(payload)))
	case kindExit:
		if err := json.Unmarshal(payload, end); err != nil {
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

// input sends Stdin to the node as fast as the send window allows.
func (c *Client) input(l *link, free *sendWindow) error {
	for buffer := make([]byte, maxPayload); ; {
		n, err := free.wait(l.life, len(buffer))
		if err != nil {
			return err
		}
		n, err = c.Stdin.Read(buffer[:n])
		if n > 0 {
			free.spend(n)
			if err := l.send(kindInput, buffer[:n]); err != nil {
				return err
			}
		}
		if err != nil {
			return l.send(kindEnd, nil) // even after a read error, because no more input will follow
		}
	}
}

// control sends signals and changes of the terminal size.
func (c *Client) control(l *link, exited <-chan struct{}) {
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
			err = l.send(kindSize, binary.BigEndian.AppendUint16(rows, size.Columns))
		case n, ok := <-signals:
			if !ok {
				signals = nil
				continue
			}
			err = l.send(kindSignal, []byte(signalName(n)))
		case <-exited:
			return
		case <-l.life.Done():
			return
		}
		if err != nil {
			return
		}
	}
}

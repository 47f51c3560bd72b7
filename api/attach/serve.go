package attach

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"

	"cube/api"
)

// Command holds the I/O streams for a command running on this node.
type Command struct {
	Stdin          io.ReadCloser // Stdin must not be read concurrently.
	Stdout, Stderr io.Writer
	Resize         <-chan api.WindowSize // latest terminal size; older sizes are dropped
	Signals        <-chan syscall.Signal
}

// maxSignals is the maximum number of signals that are queued for a command. Further signals are dropped.
const maxSignals = 16

// Serve runs a command on behalf of the client at the other end of conn, sends back the exit status, and closes conn.
// The callback's context is canceled when ctx is canceled or the client disconnects. After that, reads and writes on
// the command's streams fail.
func Serve(ctx context.Context, conn io.ReadWriteCloser,
	run func(ctx context.Context, c *Command) (code int, err error)) {
	ep := newEndpoint(ctx, conn)
	defer ep.cancel(nil)
	in := newInput(ep.ctx, func(n int) error {
		return ep.send(kindWindow, binary.BigEndian.AppendUint32(nil, uint32(n)))
	})
	sizes, signals := make(chan api.WindowSize, 1), make(chan syscall.Signal, maxSignals)
	ep.start(func(err error) { ep.cancel(err) })
	closed := make(chan struct{})
	ep.wg.Go(func() {
		defer close(closed)
		err := ep.read(func(k kind, payload []byte) error {
			return handleClientFrame(k, payload, in, sizes, signals)
		})
		ep.cancel(err)
		conn.Close()
	})
	ep.wg.Go(func() { ep.keepAlive(closed) })
	code, err := run(ep.ctx, &Command{Stdin: in, Stdout: stream{ep, kindStdout}, Stderr: stream{ep, kindStderr},
		Resize: sizes, Signals: signals})
	in.Close()

	// Send the exit status even if ctx is canceled. The client closes the connection once it has read that far. It may
	// take its time, as long as it sends keepalives.
	ep.wg.Go(func() {
		<-ep.ctx.Done()
		select {
		case <-closed:
		case <-time.After(linger):
			conn.Close()
		}
	})
	ep.out <- exitFrame(code, err)
	close(ep.quit)
	<-closed
	ep.wg.Wait()
}

func exitFrame(code int, err error) []byte {
	e := ExitStatus{Code: code}
	if err != nil {
		e.Error = exitError(err)
	}
	text, err := json.Marshal(&e)
	if err != nil || len(text) > maxPayload {
		text = fmt.Appendf(nil, `{"Code":%d}`, code)
	}
	return frame(kindExit, text)
}

// exitError converts err to the form in which the client gets it.
func exitError(err error) *api.Error {
	var known *api.Error
	switch {
	case errors.As(err, &known):
		return &api.Error{Code: known.Code, Message: err.Error()}
	case errors.Is(err, context.Canceled):
		return api.Errorf(api.CodeUnavailable, "the command was stopped because the agent is shutting down")
	}
	return api.Errorf(api.CodeInternal, "%s", err.Error())
}

// handleClientFrame handles a frame from the client. It never blocks.
func handleClientFrame(k kind, payload []byte, in *input, sizes chan api.WindowSize,
	signals chan<- syscall.Signal) error {
	switch k {
	case kindStdin:
		return in.add(payload)
	case kindEOF:
		in.end()
	case kindSize:
		if len(payload) != 4 {
			return fmt.Errorf("%w: invalid terminal size of %d bytes", errProtocol, len(payload))
		}
		size := api.WindowSize{Rows: binary.BigEndian.Uint16(payload), Columns: binary.BigEndian.Uint16(payload[2:])}
		select {
		case <-sizes: // drop the previous size
		default:
		}
		sizes <- size // The send can't block because this goroutine is the only sender.
	case kindSignal:
		n := signalNumber(string(payload))
		if n == 0 {
			return fmt.Errorf("%w: unknown signal %.20q", errProtocol, payload)
		}
		select {
		case signals <- n:
		default:
		}
	case kindKeepalive:
	default:
		return fmt.Errorf("%w: unknown frame type %d", errProtocol, k)
	}
	return nil
}

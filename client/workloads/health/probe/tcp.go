package probe

import (
	"context"
	"errors"
	"io"
	"os"
	"syscall"
	"time"
)

// proxyDelay is how long a TCP connection has to stay open for the check to pass. Docker's proxy accepts connections on
// every published port, but closes them immediately if nothing is listening in the container.
const proxyDelay = 100 * time.Millisecond

func probeTCP(ctx context.Context, t Target) error {
	conn, err := t.dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetReadDeadline(time.Now().Add(proxyDelay)); err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 1))
	switch {
	case err == nil, errors.Is(err, os.ErrDeadlineExceeded): // the server has sent data or is waiting for a request
		return nil
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return errors.New("the connection was accepted but closed immediately")
	default:
		return err
	}
}

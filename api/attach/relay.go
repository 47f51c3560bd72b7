package attach

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"cube/api"
)

// Relay copies frames between a client and a command, with one Write per frame. It ends when the command exits, either
// side disconnects, ctx is done, or there has been no input or output for maxIdle.
//
// Relay then closes the connection to the command, and calls hangUp with the reason for stopping. The reason is nil if
// the client has received the exit status. hangUp must close the connection to the client.
func Relay(ctx context.Context, client io.ReadWriter, command io.ReadWriteCloser, maxIdle time.Duration,
	hangUp func(reason error)) {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	idle := time.AfterFunc(maxIdle, func() {
		end(api.Errorf(api.CodeUnavailable, "the command was stopped after %.0f minutes without input or output",
			maxIdle.Minutes()))
	})
	defer idle.Stop()
	active := func() { idle.Reset(maxIdle) }
	var copying sync.WaitGroup
	copying.Go(func() { end(copyFrames(command, client, active)) })
	copying.Go(func() { end(copyFrames(client, command, active)) })
	<-ctx.Done()
	command.Close()
	reason := context.Cause(ctx)
	switch {
	case errors.Is(reason, errExited):
		reason = nil
	case errors.Is(reason, context.Canceled):
		reason = connectionLost(io.EOF)
	}
	hangUp(reason)
	copying.Wait()
}

// copyFrames returns errExited once it has copied the exit status.
func copyFrames(to io.Writer, from io.Reader, active func()) error {
	in := &frameReader{in: from}
	for {
		k, payload, err := in.next()
		if errors.Is(err, errProtocol) {
			return api.Errorf(api.CodeInvalid, "%w", err)
		}
		if err == nil {
			_, err = to.Write(frame(k, payload))
		}
		switch {
		case err != nil:
			return connectionLost(err)
		case k == kindExit:
			return errExited
		case k == kindStdin || k == kindStdout || k == kindStderr:
			active()
		}
	}
}

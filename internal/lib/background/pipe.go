package background

import (
	"context"
	"io"
)

// Pipe runs the given function in a goroutine and returns a reader for its output. Once the output is consumed, the
// reader returns the function's error, if any. The caller must close the reader, which cancels the function's context
// and waits for the function to return.
func Pipe(ctx context.Context, write func(context.Context, *io.PipeWriter) error) io.ReadCloser {
	ctx, cancel := context.WithCancel(ctx)
	reader, writer := io.Pipe()
	p := &pipe{PipeReader: reader, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		writer.CloseWithError(write(ctx, writer))
	}()
	return p
}

type pipe struct {
	*io.PipeReader
	cancel context.CancelFunc
	done   chan struct{}
}

func (p *pipe) Close() error {
	p.cancel()
	err := p.PipeReader.Close()
	<-p.done
	return err
}

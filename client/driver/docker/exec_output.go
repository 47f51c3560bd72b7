package docker

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net"
	"os"
	"time"
)

const (
	// exitPoll is how long the output waits for its consumer before it looks whether the command has exited.
	exitPoll = 250 * time.Millisecond
	// readAheadStep is several times what the pipes between a command and the engine hold.
	readAheadStep = 1 << 20
	// maxReadAhead is twice what the engine and the kernel hold together.
	maxReadAhead = 4 << 20
)

var errCutOff = errors.New("the output may be cut off, because it was read too slowly: write it to a file")

// execOutput is the output of a command. Two seconds after a command has exited, the engine drops the output that is
// still in its pipes, and reports success. So a slow consumer may only block the command while it runs. Once the
// command has exited, execOutput reads the rest into memory. Only one goroutine may use an execOutput and its writers.
type execOutput struct {
	conn    net.Conn
	from    io.Reader   // reads conn
	running func() bool // false if in doubt

	ahead    bytes.Buffer
	err      error         // what Read returns once ahead is empty
	waited   time.Duration // for the consumer, since the last call to running
	doubtful int64         // bytes that must still arrive to show that nothing was dropped while ahead was full
}

func (o *execOutput) Read(p []byte) (n int, _ error) {
	if o.ahead.Len() > 0 {
		return o.ahead.Read(p)
	}
	if o.err == nil {
		n, o.err = o.from.Read(p)
		o.doubtful -= int64(n)
	}
	if o.err == io.EOF && o.doubtful > 0 {
		o.err = errCutOff
	}
	return n, o.err
}

func (o *execOutput) readAhead() {
	if o.ahead.Len()+readAheadStep > maxReadAhead {
		o.doubtful = maxReadAhead / 2
		return
	}
	_ = o.conn.SetReadDeadline(time.Now().Add(exitPoll)) // The command may be running after all, and silent.
	n, err := io.CopyN(&o.ahead, o.from, readAheadStep)
	_ = o.conn.SetReadDeadline(time.Time{})
	o.doubtful -= n
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		o.err = err
	}
}

// writer wraps a consumer of the output, which may be nil.
func (o *execOutput) writer(to io.Writer) io.Writer { return execWriter{o, cmp.Or(to, io.Discard)} }

type execWriter struct {
	*execOutput
	to io.Writer
}

func (w execWriter) Write(p []byte) (n int, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		n, err = w.to.Write(p)
	}()
	for w.err == nil {
		start := time.Now()
		select {
		case <-done:
			w.waited += time.Since(start)
			return n, err
		case <-time.After(exitPoll - w.waited):
		}
		w.waited = 0
		if w.running() {
			w.doubtful = 0
		} else {
			w.readAhead()
		}
	}
	<-done
	return n, err
}

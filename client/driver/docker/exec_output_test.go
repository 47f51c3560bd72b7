package docker

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type slowConsumer time.Duration

func (s slowConsumer) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(s))
	return len(p), nil
}

func TestSlowConsumerGetsAllOutputOrAnError(t *testing.T) {
	const early, late = 8 << 20, 1 << 20 // bytes that are read before the exit, and left in the pipes
	for _, c := range []struct {
		pace          time.Duration
		engineAnswers bool
		want          error
	}{{100 * time.Millisecond, true, nil}, {10 * time.Second, true, nil}, {10 * time.Second, false, errCutOff}} {
		synctest.Test(t, func(t *testing.T) {
			conn, engine := net.Pipe()
			var exited atomic.Bool
			go func() {
				defer engine.Close()
				engine.Write(make([]byte, early))
				exited.Store(true)
				engine.SetWriteDeadline(time.Now().Add(2 * time.Second))
				engine.Write(make([]byte, late))
			}()
			o := &execOutput{conn: conn, from: conn, running: func() bool { return c.engineAnswers && !exited.Load() }}
			if n, err := io.Copy(o.writer(slowConsumer(c.pace)), o); err != c.want || (err == nil && n != early+late) {
				t.Errorf("%+v: got %d bytes, %v", c, n, err)
			}
		})
	}
}

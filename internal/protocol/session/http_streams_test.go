package session

import (
	"bytes"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestMuxPipeHoldsBackHalfAFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipe := &muxPipe{Session: &Session{done: make(chan struct{})}, in: make(chan []byte)}
		header := []byte{0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 5} // 5 bytes of data for stream 1
		var started atomic.Bool
		got := make([]byte, len(header)+5)
		go func() {
			pipe.Read(got[:1])
			started.Store(true)
			io.ReadFull(pipe, got[1:])
		}()

		pipe.in <- header
		pipe.in <- []byte("hel")
		synctest.Wait()
		if started.Load() {
			t.Error("yamux got the header before the body was complete")
		}
		pipe.in <- []byte("lo")
		synctest.Wait()
		if want := append(header, "hello"...); !bytes.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

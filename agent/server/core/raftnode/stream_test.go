package raftnode

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestBatchMayTakeLongWhileItFlows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := net.Pipe()
		go func() {
			for range 60 {
				time.Sleep(time.Second)
				_, _ = io.CopyN(io.Discard, follower, writeStep)
			}
		}()
		c := &streamConn{Conn: leader}
		_ = c.SetDeadline(time.Now().Add(transportTimeout))
		if n, err := c.Write(make([]byte, 100*writeStep)); n != 60*writeStep ||
			!errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("wrote %d bytes with error %v, want a timeout once the follower stops reading", n, err)
		}
	})
}

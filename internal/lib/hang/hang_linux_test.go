package hang

import (
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAnIdleProcessHangsSoon(t *testing.T) {
	const limit = 5 * time.Second
	// This process is running whenever it looks at itself.
	for pid, want := range map[int]time.Duration{0: limit, os.Getpid(): limit + maxBusy} {
		synctest.Test(t, func(t *testing.T) {
			silent, _ := net.Pipe()
			began := time.Now()
			_, err := Conn{silent, pid, limit}.Read(make([]byte, 1))
			if !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) != want {
				t.Errorf("process %d: got %v after %s, want %s", pid, err, time.Since(began), want)
			}
		})
	}
}

func TestASlowReaderGetsEverything(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		go func() {
			for range 100 {
				time.Sleep(3 * time.Second)
				theirs.Read(make([]byte, 1))
			}
		}()
		if n, err := (Conn{Stream: ours, Limit: 5 * time.Second}).Write(make([]byte, 100)); n != 100 || err != nil {
			t.Errorf("wrote %d bytes: %v", n, err)
		}
	})
}

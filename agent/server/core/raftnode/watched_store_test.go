package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

func TestHangingWriteIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hung := make(chan error, 1)
		w := &watchedStore{limit: writeTimeout, fail: func(err error) { hung <- err },
			isOnlyVoter: func() bool { return false }, stalls: &stalls{},
			disk: newDiskSpace(t.TempDir(), hclog.NewNullLogger())}
		stop := w.watch("a write")
		time.Sleep(writeTimeout - time.Millisecond)
		if w.stalls.active() {
			t.Error("the write is overdue too early")
		}
		time.Sleep((fatalTimeouts - 1) * writeTimeout)
		if !w.stalls.active() {
			t.Error("the write is not overdue")
		}
		stop()
		time.Sleep(writeTimeout)
		if len(hung) > 0 || w.stalls.active() {
			t.Error("a slow write was reported as hanging")
		}
		w.watch("a write")
		if err := <-hung; !strings.Contains(err.Error(), "unresponsive") {
			t.Error(err)
		}
	})
}

// TestFullDiskIsLoggedOnce checks that a full disk is logged once, and that another message is logged once there is
// enough free space.
func TestFullDiskIsLoggedOnce(t *testing.T) {
	var log bytes.Buffer
	free, total := uint64(0), uint64(1<<30)
	r := newDiskSpace(t.TempDir(), hclog.New(&hclog.LoggerOptions{Output: &log, DisableTime: true}))
	if got, all, err := r.free(); err != nil || got == 0 || all < got {
		t.Errorf("got %d of %d free bytes, %v", got, all, err)
	}
	r.free = func() (uint64, uint64, error) { return free, total, nil }
	r.recordWrite(nil)
	r.recordWrite(errors.New("other error"))
	if r.full() {
		t.Error("the disk is reported as full after another error")
	}
	for _, err := range []error{&os.PathError{Op: "write", Err: syscall.ENOSPC},
		fmt.Errorf("file resize error: %s", syscall.ENOSPC), syscall.EDQUOT} {
		r.recordWrite(err)
	}
	for _, free = range []uint64{0, 1 << 20, minFree - 1} {
		if !r.full() {
			t.Errorf("the disk is not reported as full with %d free bytes", free)
		}
	}
	r.recordWrite(nil) // a single successful write does not mean that there is enough space
	if !r.full() {
		t.Error("the disk is no longer reported as full after one write")
	}
	for _, c := range []struct{ free, total uint64 }{{minFree, 1 << 30}, {1 << 20, 2 << 20}} {
		r.recordWrite(syscall.ENOSPC)
		free, total = c.free, c.total
		if r.full() {
			t.Errorf("the disk is reported as full with %d of %d free bytes", c.free, c.total)
		}
	}
	if full, free := strings.Count(log.String(), "is full"),
		strings.Count(log.String(), "space is available again"); full != 2 || free != 2 {
		t.Errorf("logged %d times that the disk is full and %d times that it has free space, want 2:\n%s", full, free,
			log.String())
	}
}

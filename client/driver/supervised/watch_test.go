package supervised

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"cube/client/driver"
)

// TestExitLeavesNoStaleEvent duplicates a supervisor's pidfd, as a concurrent fork does. Once the exit has been
// reported, epoll must stop returning the descriptor, because the next instance may reuse its number.
func TestExitLeavesNoStaleEvent(t *testing.T) {
	s := newHarness(t)
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	w := &watcher{
		d: s.Driver, ended: func(driver.Handle, driver.Exit) {}, poll: os.NewFile(uintptr(epoll), "epoll"),
		seen: map[driver.Handle]bool{}, alive: map[int32]watched{},
	}
	defer w.close()
	h := s.Launch(s.Command("sleep", "1000"))
	if err := w.take(h); err != nil || len(w.alive) != 1 {
		t.Fatalf("watching %d instances, want 1: %v", len(w.alive), err)
	}
	if _, err := s.Stop(s.Ctx, h, "SIGKILL", 0); err != nil {
		t.Fatal(err)
	}
	for fd := range w.alive {
		duplicate, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(duplicate)
		if err := w.done(fd); err != nil {
			t.Fatal(err)
		}
	}
	if n, err := unix.EpollWait(epoll, make([]unix.EpollEvent, 1), 0); n != 0 {
		t.Errorf("EpollWait = %d, %v, want no events", n, err)
	}
}

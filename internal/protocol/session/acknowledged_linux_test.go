package session

import (
	"crypto/tls"
	"errors"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cube/internal/test/waittest"
)

func TestKernelAcknowledgesForAPeerThatDoesNotRead(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(err)
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	check(err)
	defer near.Close()
	far, err := l.AcceptTCP()
	check(err)
	defer far.Close()

	_, err = near.Write([]byte("ping"))
	check(err)
	waittest.Eventually(t, "an acknowledgment", time.Minute, func() error {
		if !acknowledged(tls.Client(near, nil), 0) {
			return errors.New("none yet")
		}
		return nil
	})

	raw, err := far.SyscallConn()
	check(err)
	check(raw.Control(func(fd uintptr) { // Loopback packets arrive with a lower TTL, so the kernel drops them all.
		check(unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MINTTL, 255))
	}))
	_, err = near.Write([]byte("ping"))
	check(err)
	if acknowledged(near, 0) {
		t.Error("a dropped ping counts as acknowledged")
	}
}

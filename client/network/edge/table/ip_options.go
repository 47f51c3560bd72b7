package table

import (
	"cmp"
	"errors"
	"net"
	"syscall"
	"time"
)

// options returns the IPv4 options that name the instance in a call, or "". A router may drop packets with options, so
// they are left out where no firewall rule would read them.
func (b *Backend) options() string {
	if b.ipOptions == nil || !b.Addr.Addr().Is4() || b.unprotected.Load() {
		return ""
	}
	return b.ipOptions(b.ID)
}

func dialerWith(options string, timeout time.Duration) *net.Dialer {
	if options == "" {
		return &net.Dialer{Timeout: timeout}
	}
	return &net.Dialer{Timeout: timeout, Control: func(_, _ string, raw syscall.RawConn) error {
		if err := setIPOptions(raw, options); !errors.Is(err, syscall.EINVAL) {
			return err
		}
		return nil // The agent isn't root, or lacks CAP_NET_RAW.
	}}
}

func setIPOptions(raw syscall.RawConn, options string) (err error) {
	closed := raw.Control(func(fd uintptr) {
		err = syscall.SetsockoptString(int(fd), syscall.IPPROTO_IP, syscall.IP_OPTIONS, options)
	})
	return cmp.Or(closed, err)
}

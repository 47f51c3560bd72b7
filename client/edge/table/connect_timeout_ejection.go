package table

import (
	"cmp"
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"cube/internal/lib/backoff"
)

const (
	// connectTimeout is short because a dead machine doesn't respond at all, and another instance can handle the
	// request.
	connectTimeout = time.Second
	// A backend that can't be reached is ejected for minEjection. The duration doubles with each subsequent failure.
	minEjection = time.Second
	maxEjection = 30 * time.Second
)

// Dial opens a TCP connection. If that fails, the backend is ejected, and it is safe to try another one.
func (b *Backend) Dial(ctx context.Context) (*net.TCPConn, error) {
	dialer := net.Dialer{Timeout: connectTimeout, Control: b.setOptions}
	// Dialer.DialTCP would bind a local port first. Nothing else on the machine could use that port until TIME_WAIT
	// ends, so about 470 connections per second would use up all ports.
	conn, err := dialer.DialContext(ctx, "tcp", b.Addr.String())
	if err != nil {
		if ctx.Err() == nil {
			b.Eject()
		}
		return nil, err
	}
	// Options slow the kernel down, and the connection can't change its recipient.
	if raw, err := conn.(*net.TCPConn).SyscallConn(); err == nil && b.ipOptions != "" {
		_ = setIPOptions(raw, "")
	}
	b.service.mu.Lock()
	defer b.service.mu.Unlock()
	b.ejection = 0
	b.ejectedUntil = time.Time{}
	return conn.(*net.TCPConn), nil
}

// DialUDP returns a socket that sends to the backend.
func (b *Backend) DialUDP() (*net.UDPConn, error) {
	conn, err := (&net.Dialer{Control: b.setOptions}).Dial("udp", b.Addr.String())
	socket, _ := conn.(*net.UDPConn)
	return socket, err
}

func (b *Backend) setOptions(_, _ string, raw syscall.RawConn) error {
	if b.ipOptions == "" {
		return nil
	}
	if err := setIPOptions(raw, b.ipOptions); !errors.Is(err, syscall.EINVAL) {
		return err
	}
	return nil // The agent isn't root, or lacks CAP_NET_RAW.
}

func setIPOptions(raw syscall.RawConn, options string) (err error) {
	closed := raw.Control(func(fd uintptr) {
		err = syscall.SetsockoptString(int(fd), syscall.IPPROTO_IP, syscall.IP_OPTIONS, options)
	})
	return cmp.Or(closed, err)
}

// Eject makes Service.Pick avoid the backend for a while. Other nodes and the servers are not notified.
func (b *Backend) Eject() {
	now := time.Now()
	b.service.mu.Lock()
	defer b.service.mu.Unlock()
	if now.Before(b.ejectedUntil) {
		return // Count concurrent failures only once.
	}
	b.ejection = backoff.Next(minEjection, maxEjection, b.ejection)
	b.ejectedUntil = now.Add(b.ejection)
}

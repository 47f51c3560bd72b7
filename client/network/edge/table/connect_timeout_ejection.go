package table

import (
	"context"
	"net"
	"slices"
	"time"

	"cube/internal/lib/backoff"
)

const (
	// connectTimeout is short because a dead machine doesn't respond at all, and another instance can handle the
	// request.
	connectTimeout = time.Second
	// lastResortTimeout applies to further attempts if there is no other instance. The machine may just be slow.
	lastResortTimeout = 3 * time.Second
	// A backend that can't be reached is ejected for minEjection. The duration doubles with each subsequent failure.
	minEjection = time.Second
	maxEjection = 30 * time.Second
)

// Dial opens a TCP connection. If that fails, it is safe to try another backend. This one is ejected, unless the
// fault is this machine's.
func (b *Backend) Dial(ctx context.Context) (*net.TCPConn, error) {
	options := b.options()
	// Dialer.DialTCP would bind a local port first. Nothing else on the machine could use that port until TIME_WAIT
	// ends, so about 470 connections per second would use up all ports.
	conn, err := dialerWith(options, b.connectTimeout()).DialContext(ctx, "tcp", b.Addr.String())
	if err != nil {
		if kind := b.shortageOf(err); kind != "" {
			b.handleShortage(kind)
		} else if ctx.Err() == nil {
			b.Eject()
		}
		return nil, err
	}
	// Remove the options, because they slow the kernel down. An established connection can't change its recipient.
	if raw, err := conn.(*net.TCPConn).SyscallConn(); err == nil && options != "" {
		_ = setIPOptions(raw, "")
	}
	b.service.mu.Lock()
	defer b.service.mu.Unlock()
	b.ejection = 0
	b.ejectedUntil = time.Time{}
	return conn.(*net.TCPConn), nil
}

func (b *Backend) connectTimeout() time.Duration {
	b.service.mu.Lock()
	failedBefore := b.ejection > 0
	b.service.mu.Unlock()
	if failedBefore && !b.HasAlternative() {
		return lastResortTimeout
	}
	return connectTimeout
}

// HasAlternative reports whether another instance with the same port is usable, and not ejected.
func (b *Backend) HasAlternative() bool {
	now := time.Now()
	b.service.mu.Lock()
	defer b.service.mu.Unlock()
	return slices.ContainsFunc(b.service.backends[b.label], func(other *Backend) bool {
		return other != b && other.usable && !now.Before(other.ejectedUntil)
	})
}

// DialUDP returns a socket that sends to the backend.
func (b *Backend) DialUDP() (*net.UDPConn, error) {
	conn, err := dialerWith(b.options(), 0).Dial("udp", b.Addr.String())
	if kind := b.shortageOf(err); kind != "" {
		b.service.shortages.Record(kind)
	}
	socket, _ := conn.(*net.UDPConn)
	return socket, err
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

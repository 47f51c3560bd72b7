package proxies

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"cube/internal/lib/signal"
	"cube/internal/tools/bench/process"
	"cube/internal/tools/bench/result"
)

const waitingConnections = 2000

func (b *testbed) measureMemory(ctx context.Context, r *result.Result) error {
	usage, err := process.ReadUsage(b.cube.pid)
	if err != nil {
		return err
	}
	r.AtMost("private memory when idle", float64(usage.AnonRSS)/1e6, "MB", 20)
	r.Add("idle memory including the binary (shared with the agent)", float64(usage.RSS)/1e6, "MB")
	sendHalf := func(conn net.Conn) error {
		_, err := io.WriteString(conn, halfHeader)
		return err
	}
	for _, m := range []struct {
		name    string
		program *program
		port    int
		begin   func(net.Conn) error
	}{
		{"idle TCP connection", b.cube, tcpPort, request},
		{"idle TCP connection", b.haproxy, tcpPort, request},
		{"half-sent header", b.cube, httpPort, sendHalf},
		{"half-sent header", b.nginx, httpPort, sendHalf},
	} {
		before, err := process.ReadUsage(m.program.pid)
		if err != nil {
			return err
		}
		for i := range waitingConnections {
			// The edge limits the connections from one address.
			dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 173, byte(100+i%100))}}
			conn, err := dialer.DialContext(ctx, "tcp", m.program.address(m.port))
			if err != nil {
				return err
			}
			defer conn.Close() // keep it open, or the next measurement would reuse its memory
			if err := m.begin(conn); err != nil {
				return fmt.Errorf("%s: %w", m.program.name, err)
			}
		}
		signal.Pause(ctx, time.Second) // There is no way to tell when the proxy has read a partial header.
		after, err := process.ReadUsage(m.program.pid)
		if err != nil {
			return err
		}
		name := "memory per " + m.name + ", " + m.program.name
		if each := float64(after.AnonRSS-before.AnonRSS) / 1e3 / waitingConnections; m.program == b.cube {
			r.AtMost(name, each, "KB", 15)
		} else {
			r.Add(name, each, "KB")
		}
	}
	return ctx.Err()
}

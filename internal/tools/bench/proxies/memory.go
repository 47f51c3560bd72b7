package proxies

import (
	"context"
	"crypto/tls"
	"net"

	"cube/internal/tools/bench/process"
	"cube/internal/tools/bench/result"
)

const waitingConnections = 2000

// measureMemory measures a program while it is idle, and then with many visitors who keep their connection open.
func measureMemory(ctx context.Context, p *program, r *result.Result) error {
	before, err := process.ReadUsage(p.pid)
	if err != nil {
		return err
	}
	r.Add("private memory when idle, "+p.name, float64(before.AnonRSS)/1e6, "MB")
	for i := range waitingConnections {
		// The edge limits the connections from one address.
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 173, byte(100+i%100))}}
		plain, err := dialer.DialContext(ctx, "tcp", p.address(httpsPort))
		if err != nil {
			return err
		}
		conn := tls.Client(plain, &tls.Config{ServerName: host, InsecureSkipVerify: true})
		defer conn.Close()
		if err := request(conn); err != nil {
			return err
		}
	}
	after, err := process.ReadUsage(p.pid)
	if err != nil {
		return err
	}
	r.Add("memory per open HTTPS connection, "+p.name, float64(after.AnonRSS-before.AnonRSS)/1e3/waitingConnections, "KB")
	return nil
}

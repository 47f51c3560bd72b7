package sandbox

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"cube/client/driver"
)

// maxRelays limits the connections that the supervisor copies for one port. Its memory counts against no task.
const maxRelays = 4096

// hostPorts are the supervisor's sockets on a sandbox's host ports. They do the job of docker-proxy: no other program
// can take the ports, and they relay the TCP connections that the firewall doesn't translate, such as those over IPv6.
type hostPorts []io.Closer

func holdPorts(m driver.Member) (held hostPorts, err error) {
	for _, p := range m.Ports {
		for _, host := range m.HostsOf(p) {
			socket, err := p.Listen(host)
			if errors.Is(err, syscall.EADDRNOTAVAIL) { // A loopback alias only exists beside containers.
				continue
			}
			if err != nil {
				held.close()
				return nil, fmt.Errorf("failed to publish port %d: %w", p.Number, err)
			}
			if l, ok := socket.(*net.TCPListener); ok {
				go serve(l, netip.AddrPortFrom(m.Address, p.To)) // ends with close
			}
			held = append(held, socket)
		}
	}
	return held, nil
}

func (h hostPorts) close() {
	for _, socket := range h {
		_ = socket.Close()
	}
}

func serve(l *net.TCPListener, to netip.AddrPort) {
	relays := make(chan struct{}, maxRelays)
	for {
		caller, err := l.AcceptTCP()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(100 * time.Millisecond) // The process is out of files.
			continue
		}
		relays <- struct{}{}
		go func() {
			relay(caller, to)
			<-relays
		}()
	}
}

func relay(caller *net.TCPConn, to netip.AddrPort) {
	defer caller.Close()
	program, err := net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(to))
	if err != nil {
		return
	}
	defer program.Close()
	pass := func(to, from *net.TCPConn) {
		_, err := io.Copy(to, from)
		if err == nil {
			err = to.CloseWrite()
		}
		if err != nil {
			_ = to.Close() // This ends the other direction too.
		}
	}
	var replies sync.WaitGroup
	replies.Go(func() { pass(caller, program) })
	pass(program, caller)
	replies.Wait()
}

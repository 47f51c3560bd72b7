package stream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"cube/internal/model"
)

// listenInterval is how often to retry a port that couldn't be opened.
const listenInterval = time.Second

// ExposeConfig describes how to open exposed ports.
type ExposeConfig struct {
	Sockets   Sockets
	Bind      string         // IP address; "" means all IPv4 and IPv6 addresses
	ProxyFrom []netip.Prefix // TCP connections from these networks must begin with a PROXY header
}

// Expose keeps the exposed ports listed in the table's ingress open until ctx is done. Closing a port doesn't affect
// established TCP connections.
func (p *Proxy) Expose(ctx context.Context, c ExposeConfig) {
	e := &exposer{Proxy: p, ExposeConfig: c, ports: map[string]*exposedPort{}}
	defer e.wg.Wait()
	defer e.reconcile(nil)
	var applied *model.Ingress
	var retry <-chan time.Time
	for {
		updated := p.config.Table.Updated()
		if ingress := p.config.Table.Ingress(); ingress != applied {
			applied = ingress
			failed := e.reconcile(ingress.Ports)
			p.setPortErrors(failed)
			if len(failed) > 0 {
				retry = time.After(listenInterval)
			}
		}
		select {
		case <-updated:
		case <-retry:
			applied = nil
		case <-ctx.Done():
			return
		}
	}
}

// PortErrors returns the errors for exposed ports that failed to open, with keys such as "1883/tcp". The map must not
// be modified. The channel is closed when the result changes.
func (p *Proxy) PortErrors() (map[string]string, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.portErrors, p.portErrorsChanged.Wait()
}

func (p *Proxy) setPortErrors(failed map[string]string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if maps.Equal(failed, p.portErrors) {
		return
	}
	for port, reason := range failed {
		if p.portErrors[port] != reason {
			p.config.Logger.Warn("failed to open an exposed port, retrying", "port", port, "error", reason)
		}
	}
	p.portErrors = failed
	p.portErrorsChanged.Notify()
}

// exposer holds the state for a single Expose call.
type exposer struct {
	*Proxy
	ExposeConfig
	ports map[string]*exposedPort
	wg    sync.WaitGroup
}

type exposedPort struct {
	socket io.Closer
	rule   atomic.Pointer[portRule] // can change while the socket stays open
}

func (e *exposer) reconcile(wanted []model.IngressPort) (failed map[string]string) {
	failed = map[string]string{}
	previous := e.ports
	e.ports = map[string]*exposedPort{}
	for _, spec := range wanted {
		name := fmt.Sprintf("%d/tcp", spec.Listen)
		if spec.UDP {
			name = fmt.Sprintf("%d/udp", spec.Listen)
		}
		if port := previous[name]; port != nil {
			delete(previous, name)
			port.rule.Store(newPortRule(spec))
			e.ports[name] = port
		} else if port, err := e.listen(name, spec); err == nil {
			e.ports[name] = port
		} else if errno, ok := errors.AsType[syscall.Errno](err); ok {
			failed[name] = errno.Error()
		} else {
			failed[name] = err.Error()
		}
	}
	for _, port := range previous {
		_ = port.socket.Close()
	}
	return failed
}

func (e *exposer) listen(name string, spec model.IngressPort) (*exposedPort, error) {
	port := &exposedPort{}
	port.rule.Store(newPortRule(spec))
	address := net.JoinHostPort(e.Bind, strconv.Itoa(spec.Listen))
	if !spec.UDP {
		l, err := e.Sockets.Listen(name, "tcp", address)
		if err != nil {
			return nil, err
		}
		port.socket = l
		e.wg.Go(func() { e.accept(l, func(c *connection) error { return e.open(c, port.rule.Load()) }) })
		return port, nil
	}
	conn, err := e.Sockets.ListenPacket(name, "udp", address)
	if err != nil {
		return nil, err
	}
	port.socket = conn
	u := &udpProxy{Proxy: e.Proxy, conn: conn.(*net.UDPConn), table: e.exposedUDP}
	u.route = func(client netip.AddrPort, dialed netip.Addr) (target, error) {
		rule := port.rule.Load()
		return rule.target, rule.check(e.Apparent(plain(client.Addr()), plain(dialed)))
	}
	e.wg.Go(u.serve)
	return port, nil
}

func (e *exposer) open(c *connection, rule *portRule) error {
	o := origin{source: c.client.RemoteAddr(), destination: c.client.LocalAddr()}
	client := e.Apparent(ipOf(o.source), ipOf(o.destination))
	if contains(e.ProxyFrom, ipOf(o.source)) {
		if err := o.readHeader(c.client); err != nil {
			return err
		}
		client = ipOf(o.source)
	} else {
		c.untrusted = len(e.ProxyFrom) > 0 || rule.proxyProtocol
	}
	if err := rule.check(client); err != nil {
		return err
	}
	c.openAccount(ipOf(o.source))
	err := c.dial(rule.target)
	if err == nil && rule.proxyProtocol {
		err = o.writeHeader(c.instance)
	}
	if err == nil && len(o.data) > 0 {
		_, err = c.instance.Write(o.data)
	}
	return err
}

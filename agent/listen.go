package agent

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"syscall"

	"cube/agent/config"
)

// listen opens the agent's listeners. If a port is in use, clients and -dev agents fall back to another port and print
// a notice. Regular servers fail instead, because their address is recorded in the Raft configuration.
func (a *Agent) listen() (err error) {
	allowFallback := !a.cfg.Server.Enabled || a.cfg.Dev
	host, port, err := a.cfg.HTTPAddress()
	if err != nil {
		return err
	}
	var moved bool
	a.http, moved, err = listen(a.cfg.Network, host, port, allowFallback)
	if err != nil {
		return err
	}
	if moved {
		note := fmt.Sprintf("Port %d is in use: serving the HTTP API at %s instead", port, a.http.Addr())
		a.notes = append(a.notes, note)
	}
	if a.cfg.Server.Enabled {
		a.rpc, moved, err = listen(a.cfg.Network, a.cfg.Bind, config.DefaultRPCPort, allowFallback)
		if err != nil {
			return err
		}
		if moved {
			note := fmt.Sprintf("Port %d is in use: listening for servers and clients on %s instead",
				config.DefaultRPCPort, a.rpc.Addr())
			a.notes = append(a.notes, note)
		}
	}
	gossipPort, moved, err := gossipPort(a.cfg.Network, a.cfg.Bind, allowFallback)
	if err != nil {
		return err
	}
	if moved {
		note := fmt.Sprintf("Port %d is in use: using port %d for gossip instead", config.DefaultGossipPort, gossipPort)
		a.notes = append(a.notes, note)
	}
	a.gossip = net.JoinHostPort(a.cfg.Advertise, strconv.Itoa(gossipPort))
	return a.listenLocal()
}

func (a *Agent) closeListeners() {
	if a.edge != nil {
		a.edge.Close()
	}
	for _, l := range append([]net.Listener{a.http, a.rpc}, a.sockets...) {
		if l != nil {
			l.Close() // The error can be ignored because no connections have been accepted yet.
		}
	}
}

// advertised returns the address that other agents use to reach l.
func (a *Agent) advertised(l net.Listener) string {
	_, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil {
		return l.Addr().String() // The in-memory addresses used in tests have no port.
	}
	return net.JoinHostPort(a.cfg.Advertise, port)
}

// ownPorts returns the value of api.AttributeAgentPorts.
func (a *Agent) ownPorts() string {
	ports := []string{a.http.Addr().String() + "/tcp"}
	if a.rpc != nil {
		ports = append(ports, a.rpc.Addr().String()+"/tcp")
	}
	return strings.Join(append(ports, a.gossipBind()+"/tcp", a.gossipBind()+"/udp"), " ")
}

func (a *Agent) gossipBind() string {
	_, port, err := net.SplitHostPort(a.gossip)
	if err != nil {
		return a.gossip
	}
	return net.JoinHostPort(a.cfg.Bind, port)
}

// listen opens a listener on host:port. If the port is in use and allowFallback is set, it picks a free port instead.
// The boolean result reports whether that happened.
func listen(n config.Network, host string, port int, allowFallback bool) (l net.Listener, moved bool, err error) {
	addr := net.JoinHostPort(host, strconv.Itoa(port))
	l, err = n.Listen(addr)
	if err == nil {
		return l, false, nil
	}
	if !errors.Is(err, syscall.EADDRINUSE) {
		return nil, false, fmt.Errorf("failed to listen on %s: %w", addr, err)
	}
	if !allowFallback {
		return nil, false,
			fmt.Errorf("port %d on %s is in use, possibly by another agent. Stop that agent, or choose another address with -bind", port, host)
	}
	l, err = n.Listen(net.JoinHostPort(host, "0"))
	if err != nil {
		return nil, false, fmt.Errorf("failed to find a free port on %s: %w", host, err)
	}
	return l, true, nil
}

// gossipPort returns the port for gossip. If the default port is in use and allowFallback is set, it returns a higher
// port that is free for both TCP and UDP.
func gossipPort(n config.Network, host string, allowFallback bool) (port int, moved bool, err error) {
	port = config.DefaultGossipPort
	err = n.CheckGossipPort(net.JoinHostPort(host, strconv.Itoa(port)))
	if err == nil {
		return port, false, nil
	}
	if !errors.Is(err, syscall.EADDRINUSE) || !allowFallback {
		return 0, false, fmt.Errorf("failed to listen for gossip on %s port %d: %w", host, port, err)
	}
	for range 1000 { // The limit is far higher than the number of agents that would run on one machine.
		port += 10 // Step by 10 to skip the ports used by other agents on this machine.
		err = n.CheckGossipPort(net.JoinHostPort(host, strconv.Itoa(port)))
		if err == nil {
			return port, true, nil
		}
	}
	return 0, false, fmt.Errorf("failed to find a free port for gossip on %s: %w", host, err)
}

// listenLocal opens the Unix sockets for the HTTP API. The first socket is named after the HTTP address. Servers open
// additional sockets named after their RPC addresses, because other agents only know those addresses.
func (a *Agent) listenLocal() error {
	addrs := []string{a.http.Addr().String()}
	if a.rpc != nil {
		addrs = append(addrs, a.rpc.Addr().String())
		advertise, bind := net.ParseIP(a.cfg.Advertise), net.ParseIP(a.cfg.Bind)
		if !advertise.Equal(bind) && !bind.IsUnspecified() {
			addrs = append(addrs, a.advertised(a.rpc))
		}
	}
	for _, addr := range addrs {
		l, err := a.cfg.Network.ListenLocal(addr)
		if err != nil {
			return err
		}
		a.sockets = append(a.sockets, l)
	}
	return nil
}

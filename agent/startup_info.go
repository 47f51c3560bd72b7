package agent

import (
	"net"

	"cube/api/rest"
	"cube/internal/lib/version"
)

// StartupInfo is a single line in the agent's startup banner.
type StartupInfo struct{ Key, Value string }

// StartupInfo returns the agent's version, role, addresses and directories.
func (a *Agent) StartupInfo() []StartupInfo {
	role := "client"
	switch {
	case a.server != nil && a.client != nil:
		role = "server and client"
	case a.server != nil:
		role = "server"
	}
	scheme := "https://"
	if a.httpConfig().IsLoopback() {
		scheme = "http://"
	}
	info := []StartupInfo{{"Version", version.Number}, {"Name", a.cfg.Name}, {"Role", role},
		{"HTTP API", scheme + a.http.Addr().String()}}
	if !a.cfg.DisableUI {
		info = append(info, StartupInfo{"Web UI", "run 'cube ui'"})
	}
	info = append(info, StartupInfo{"Docs", commandAddress(a.http.Addr().String()) + "/docs"})
	if a.rpc != nil {
		info = append(info, StartupInfo{"RPC", a.advertised(a.rpc)})
	}
	info = append(info, StartupInfo{"Gossip", a.gossip})
	if a.tunnel != nil {
		info = append(info, StartupInfo{"Tunnel", a.tunnelSummary()})
	}
	if a.edge != nil && a.edge.Ingress().Enabled {
		info = append(info, StartupInfo{"Edge", a.edgeAddresses()})
	}
	info = append(info, StartupInfo{"Data", a.cfg.DataDir})
	if a.client != nil {
		info = append(info, StartupInfo{"Node ID", a.client.NodeID()})
	}
	return info
}

// Notes returns warnings and hints to show to the user when the agent starts.
func (a *Agent) Notes() []string {
	notes := append([]string(nil), a.notes...)
	if a.server != nil && !a.cfg.Dev {
		notes = append(notes, a.joinNotes()...)
	}
	if address := commandAddress(a.http.Addr().String()); address != rest.DefaultAddress {
		notes = append(notes, "To send commands to this agent, run: export CUBE_ADDR="+address)
	}
	return notes
}

// joinNotes tells the user of a server how other machines can join it.
func (a *Agent) joinNotes() (notes []string) {
	switch {
	case net.ParseIP(a.cfg.Advertise).IsLoopback():
		notes = append(notes, "Only agents on this machine can join. To change that, set -bind to another address")
	case a.bootstrapKey != nil && a.cfg.Server.BootstrapKeyFile == "":
		notes = append(notes, "To form a cluster across machines, pass the same -bootstrap-key file to all servers. Alternatively, start one server without -bootstrap-expect and -join, and let the others join it")
	case len(a.cfg.Join) == 0:
		notes = append(notes, "Traffic between agents is encrypted. To add a machine, run this on that machine: cube agent -client -join "+a.cfg.Advertise)
		if public := a.addresses.Public(); public != "" {
			notes = append(notes, "From outside this machine's private network, use -join "+public)
		}
	}
	return notes
}

// commandAddress returns the URL that local CLI commands should use to reach the HTTP API, given its listen address.
func commandAddress(listening string) string {
	if host, port, err := net.SplitHostPort(listening); err == nil && net.ParseIP(host).IsUnspecified() {
		listening = net.JoinHostPort("127.0.0.1", port)
	}
	return "http://" + listening
}

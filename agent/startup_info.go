package agent

import (
	"net"

	"cube/api/rest"
	"cube/internal/version"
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
	info := []StartupInfo{{"Version", version.Number}, {"Name", a.cfg.Name}, {"Role", role},
		{"HTTP API", "http://" + a.http.Addr().String()}}
	if a.rpc != nil {
		info = append(info, StartupInfo{"RPC", a.advertised(a.rpc)})
	}
	info = append(info, StartupInfo{"Gossip", a.gossip}, StartupInfo{"Data", a.cfg.DataDir})
	if a.client != nil {
		info = append(info, StartupInfo{"Node ID", a.client.NodeID()})
	}
	return info
}

// Notes returns warnings and hints to show to the user when the agent starts.
func (a *Agent) Notes() []string {
	notes := append([]string(nil), a.notes...)
	if !net.ParseIP(a.cfg.Bind).IsLoopback() {
		notes = append(notes,
			"Connections are not encrypted or authenticated yet: only open ports 5556 and 5557 to a trusted network")
	}
	if address := commandAddress(a.http.Addr().String()); address != rest.DefaultAddress {
		notes = append(notes, "To send commands to this agent, run: export CUBE_ADDR="+address)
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

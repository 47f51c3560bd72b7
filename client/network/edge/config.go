// Package edge implements the edge process, which serves a node's service names, routes and exposed ports, and the
// Supervisor that controls it from the agent. See DESIGN.md for the rationale.
package edge

import (
	"net/netip"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/internal/protocol/seal"
)

// Files in Config.Dir. The edge process can only create files in workDir, which the agent never reads.
const (
	socketFile     = "control.sock" // points to the current process; all processes exit when it is deleted
	nextSocketFile = "control.next" // points to a process that is starting
	tableFile      = "table"        // see savedTable; only exists while the node needs an edge process
	logFile        = "edge.log"
	pidFile        = "pid" // informational only; never read by Cube
	workDir        = "work"
)

// Config configures a Supervisor.
type Config struct {
	Settings
	Address    netip.Addr // the address that the node advertises
	Dir        string     // created on demand; its parent must exist and be private to the agent's user
	Executable string     // binary that calls Serve when invoked with "edge run"
	Key        *seal.Key  // encrypts the routing table on disk
	Switchable bool       // the configuration leaves it to SetMode whether the node is an edge
	Logger     hclog.Logger
}

// Settings are fixed for the lifetime of an edge process. If they change, the process is replaced.
type Settings struct {
	NodeID   string
	Dev      bool        // the process exits with the agent
	Network  api.Network // the Supervisor fills it in
	Ingress  IngressSettings
	LogLevel string
	LogJSON  bool
}

// IngressSettings describe how an edge node accepts traffic from outside the cluster.
type IngressSettings struct {
	Enabled        bool
	Bind           string // IP address; "" means all IPv4 and IPv6 addresses
	HTTPPort       int    // 0 means port 80, or a fallback port if 80 is unavailable
	HTTPSPort      int    // like HTTPPort, but defaults to 443
	TrustedProxies []netip.Prefix
	ProxyProtocol  bool // connections from TrustedProxies start with a PROXY protocol header

	PublicAddresses []string // where visitors reach the edge; nil means that they are detected
}

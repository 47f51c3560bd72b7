//go:build linux

package command

import (
	"flag"
	"strconv"
	"strings"

	"cube/agent/config"
	"cube/api"
	"cube/command/cli"
)

// agentFlags holds the agent's command-line flags, which override the configuration files.
type agentFlags struct {
	dev, server, client bool
	check               bool
	edge, ui            *bool             // nil if the flag is not set
	hostAccess          api.NamespaceList // likewise
	cfg                 config.Config
	invite              string
	join, files         cli.StringList
}

func (f *agentFlags) declare(s *flag.FlagSet) {
	s.BoolVar(&f.dev, "dev", false,
		"Run a server and a client in one process for development. The agent listens on loopback only, enables raw_exec and host access, and stores its data in a temporary directory. Ctrl-C stops all instances and deletes the data.")
	s.BoolVar(&f.server, "server", false, "Run a server. Servers store the cluster's state and schedule instances.")
	s.BoolVar(&f.client, "client", false, "Run a client. Clients run tasks.")
	s.BoolFunc("edge", "Accept traffic from outside the cluster for all routes and exposed ports. Requires -client. Enabled by -dev. With -edge=false, the node never becomes an edge.", func(value string) error {
		on, err := strconv.ParseBool(value)
		f.edge = &on
		return err
	})
	s.BoolFunc("host-access", "Let containers in the default namespace use host paths, devices, capabilities and the like, which can give them root on this machine. For other namespaces, write -host-access=default,ops.", f.setHostAccess)
	s.BoolFunc("ui", "Serve the web UI at /ui/ on the HTTP address. Enabled unless you pass -ui=false.",
		func(value string) error {
			on, err := strconv.ParseBool(value)
			f.ui = &on
			return err
		})
	s.Var(&f.join, "join",
		"Join a cluster through the agent at this `host`[:port]. Can be repeated. The port is the gossip port, 5557 by default.")
	s.StringVar(&f.cfg.Bind, "bind", "",
		"IP `address` to listen on. Default: all addresses, except for the HTTP API, which listens on loopback.")
	s.StringVar(&f.cfg.Advertise, "advertise", "",
		"IP `address` that other agents use to reach this agent. Default: the bind address, or else the machine's private address, or else its public one.")
	s.StringVar(&f.cfg.HTTP, "http", "", "`Host:port` of the HTTP API. Default: 127.0.0.1:5555. Addresses other than loopback require TLS.")
	s.StringVar(&f.cfg.Name, "name", "", "`Name` of this agent. Default: the hostname.")
	s.StringVar(&f.cfg.Datacenter, "dc", "", "`Datacenter` of this agent. Default: dc1.")
	s.StringVar(&f.cfg.DataDir, "data-dir", "",
		"`Directory` for persistent data. Default: /var/lib/cube for root, ~/.local/share/cube for other users.")
	s.IntVar(&f.cfg.Server.BootstrapExpect, "bootstrap-expect", 0,
		"Number of `servers` to wait for before bootstrapping a new cluster. If neither this flag nor -join is set, the server starts a new cluster on its own.")
	s.Var(&f.files, "config",
		"HCL configuration `file` or directory. Can be repeated. Flags take precedence over configuration files.")
	s.BoolVar(&f.check, "check", false,
		"Check the configuration and exit. This opens no ports and writes no files, so it is safe on a live machine.")
	s.StringVar(&f.cfg.LogLevel, "log-level", "", "Log `level`: trace, debug, info, warn or error. Default: info.")
	s.BoolVar(&f.cfg.LogJSON, "log-json", false, "Write logs as JSON, one object per line.")
	s.StringVar(&f.invite, "invite", "",
		"Single-use `invitation` from 'cube node invite' or 'cube server invite'. Default: the CUBE_INVITE environment variable.")
	s.StringVar(&f.cfg.InviteFile, "invite-file", "",
		"`File` that contains an invitation. You can delete it once the agent has joined.")
	s.StringVar(&f.cfg.Server.BootstrapKeyFile, "bootstrap-key", "",
		"`File` with a random secret that all -bootstrap-expect servers share. Not needed if they run on one machine. Default: the path in the CUBE_BOOTSTRAP_KEY environment variable.")
	s.BoolVar(&f.cfg.Client.NewIdentity, "new-identity", false,
		"Register this client as a new node. Use this flag once after cloning a machine or when switching clusters. The old node's instances on this machine are stopped, and its volumes are kept. On a copy of a server, the server starts anew too.")
}

func (f *agentFlags) setHostAccess(value string) error {
	switch value {
	case "true":
		f.hostAccess = api.NamespaceList{api.DefaultNamespace}
	case "false":
		f.hostAccess = api.NamespaceList{}
	default:
		f.hostAccess = strings.Split(value, ",")
	}
	return f.hostAccess.Check()
}

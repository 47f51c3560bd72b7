//go:build linux

package command

import (
	"context"
	"flag"
	"fmt"
	"os"
	"runtime/debug"

	"github.com/hashicorp/cli"

	"cube/agent"
)

// addAgentCommands enables the commands that depend on package agent, which only builds on Linux.
func (m *Meta) addAgentCommands() {
	m.Agent = newAgentCommand
	m.Supervise = newSuperviseCommand
	m.Recover = agent.Recover
}

// agentFlags holds the agent's command-line flags, which override the configuration files.
type agentFlags struct {
	dev, server, client bool
	cfg                 agent.Config
	join, files         stringList
}

func (f *agentFlags) declare(s *flag.FlagSet) {
	s.BoolVar(&f.dev, "dev", false,
		"Run a server and a client in one process for development. The agent listens on loopback only, enables "+
			"raw_exec and stores its data in a temporary directory. Ctrl-C stops all instances and deletes the data.")
	s.BoolVar(&f.server, "server", false, "Run a server. Servers store the cluster's state and schedule instances.")
	s.BoolVar(&f.client, "client", false, "Run a client. Clients run tasks.")
	s.Var(&f.join, "join",
		"Join a cluster through the agent at this `host`[:port]. Can be repeated. The port is the gossip port, "+
			"5557 by default.")
	s.StringVar(&f.cfg.Bind, "bind", "",
		"IP `address` to listen on. Default: all addresses, except for the HTTP API, which listens on loopback.")
	s.StringVar(&f.cfg.Advertise, "advertise", "",
		"IP `address` that other agents use to reach this agent. Default: the bind address, or the address of the "+
			"default route.")
	s.StringVar(&f.cfg.HTTP, "http", "", "`Host:port` of the HTTP API. Default: 127.0.0.1:5555.")
	s.StringVar(&f.cfg.Name, "name", "", "`Name` of this agent. Default: the hostname.")
	s.StringVar(&f.cfg.Datacenter, "dc", "", "`Datacenter` of this agent. Default: dc1.")
	s.StringVar(&f.cfg.DataDir, "data-dir", "",
		"`Directory` for persistent data. Default: /var/lib/cube for root, ~/.local/share/cube for other users.")
	s.IntVar(&f.cfg.Server.BootstrapExpect, "bootstrap-expect", 0,
		"Number of `servers` to wait for before bootstrapping a new cluster. If neither this flag nor -join "+
			"is set, the server starts a new cluster on its own.")
	s.Var(&f.files, "config",
		"HCL configuration `file` or directory. Can be repeated. Flags take precedence over configuration files.")
	s.StringVar(&f.cfg.LogLevel, "log-level", "", "Log `level`: trace, debug, info, warn or error. Default: info.")
	s.BoolVar(&f.cfg.LogJSON, "log-json", false, "Write logs as JSON, one object per line.")
	s.BoolVar(&f.cfg.InsecureBind, "insecure-bind", false,
		"Allow the agent to use a public address. Traffic is not encrypted yet.")
	s.BoolVar(&f.cfg.Client.NewIdentity, "new-identity", false,
		"Register this client as a new node. Use this flag once after cloning a machine or when switching clusters. "+
			"The old node's instances on this machine are stopped, and its volumes are kept.")
}

// config merges the configuration files with the command-line flags.
func (f *agentFlags) config() (agent.Config, error) {
	var cfg agent.Config
	if f.dev {
		cfg = agent.DevConfig()
	}
	for _, path := range f.files {
		if err := cfg.LoadConfig(path); err != nil {
			return cfg, err
		}
	}
	cfg.Server.Enabled = cfg.Server.Enabled || f.server
	cfg.Client.Enabled = cfg.Client.Enabled || f.client
	cfg.Client.NewIdentity = f.cfg.Client.NewIdentity
	cfg.Join = append(cfg.Join, f.join...)
	cfg.LogJSON = cfg.LogJSON || f.cfg.LogJSON
	cfg.InsecureBind = cfg.InsecureBind || f.cfg.InsecureBind
	if f.cfg.Server.BootstrapExpect != 0 {
		cfg.Server.BootstrapExpect = f.cfg.Server.BootstrapExpect
	}
	for _, s := range []struct{ to, from *string }{
		{&cfg.Bind, &f.cfg.Bind}, {&cfg.Advertise, &f.cfg.Advertise}, {&cfg.HTTP, &f.cfg.HTTP},
		{&cfg.Name, &f.cfg.Name},
		{&cfg.Datacenter, &f.cfg.Datacenter}, {&cfg.DataDir, &f.cfg.DataDir}, {&cfg.LogLevel, &f.cfg.LogLevel},
	} {
		if *s.from != "" {
			*s.to = *s.from
		}
	}
	return cfg, nil
}

func newAgentCommand(m *Meta) cli.Command {
	var f agentFlags
	return &command{
		meta: m, name: "agent", offline: true, readsInput: true,
		synopsis: "Run a server, a client or both on this machine",
		description: `
Runs an agent until it is interrupted. A server without -join starts a new cluster. Other servers and clients join
through any agent that is already a member.

When the agent stops, its instances keep running. The agent reattaches to them when it restarts. With -dev, instances
stop with the agent.

The agent listens on port 5555 for the HTTP API (loopback only), 5556 for clients and other servers, and 5557 for
gossip (TCP and UDP). If 5556 or 5557 is in use, a client uses another port.`,
		example: `
$ cube agent -dev
$ cube agent -server
$ cube agent -client -join 10.0.0.1`,
		flags: f.declare,
		run: func(ctx context.Context, s *session, _ []string) error {
			cfg, err := f.config()
			if err != nil {
				return failed(err, "reading the configuration")
			}
			tuneGC(cfg)
			a, err := agent.New(cfg, s.Stderr)
			if err != nil {
				return failed(err, "starting the agent")
			}
			s.banner(a)
			ctx, stop := s.Interrupt(ctx)
			defer stop()
			silence := context.AfterFunc(ctx, func() {
				fmt.Fprintln(s.Stdout, "==> "+stopMessage(cfg))
				stop() // Restore default signal handling so that a second Ctrl-C kills the process.
			})
			defer silence()
			if err := a.Run(ctx); err != nil {
				return failed(err, "running the agent")
			}
			return nil
		},
	}
}

// tuneGC lets a server's heap grow to three times its live size between garbage collections, unless GOGC is set.
// Collections slow down requests. GOGC=200 cuts p99 write latency by a third, at the cost of an extra 0.4 GiB on a
// server with a million instances (website/docs/performance.md). Clients and -dev agents keep the default to save
// memory.
func tuneGC(cfg agent.Config) {
	if cfg.Server.Enabled && !cfg.Dev && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(200)
	}
}

// stopMessage returns the message to print when the agent begins shutting down. Shutdown can take a few seconds.
func stopMessage(cfg agent.Config) string {
	switch {
	case cfg.Dev:
		return "Stopping all instances, then the agent. " +
			"To stop the agent immediately and leave the instances running, press Ctrl-C again"
	case cfg.Client.Enabled:
		return "Stopping the agent. Instances keep running"
	}
	return "Stopping the agent"
}

// banner prints a summary of the agent's configuration before logging starts.
func (s *session) banner(a *agent.Agent) {
	fmt.Fprintln(s.Stdout, "==> Cube agent")
	for _, f := range a.StartupInfo() {
		fmt.Fprintf(s.Stdout, "    %10s: %s\n", f.Key, f.Value)
	}
	for _, n := range a.Notes() {
		fmt.Fprintf(s.Stdout, "==> %s\n", n)
	}
}

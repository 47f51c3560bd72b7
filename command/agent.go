//go:build linux

package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	osuser "os/user"
	"sync"
	"syscall"

	"cube/agent"
	"cube/agent/config"
	"cube/agent/metrics"
	"cube/command/cli"
	"cube/internal/lib/background"
	"cube/internal/lib/priority"
)

// addAgentCommands enables the commands that depend on package agent, which only builds on Linux.
func addAgentCommands(m *cli.Meta) {
	m.Agent = newAgentCommand
	m.Supervise = newSuperviseCommand
	m.Edge = newEdgeCommand
	m.Uninstall = newUninstallCommand
	m.InstallHelper = newInstallHelper
	m.Recover = agent.Recover
	m.TakeOver = agent.TakeOver
	m.ReadBackup = agent.ReadBackup
}

func newAgentCommand(m *cli.Meta) cli.Runner {
	var f agentFlags
	return &cli.Command{
		Meta: m, Name: "agent", Offline: true, ReadsInput: true,
		Synopsis: "Run a server, a client or both on this machine",
		Description: `
Runs an agent until it is interrupted. A server without -join starts a new cluster. Other servers and clients join
through any agent that is already a member. An agent on another machine prints a code. To accept that agent, enter the
code on a server. All traffic between agents is encrypted.

When the agent stops, its instances keep running. The agent reattaches to them when it restarts. With -dev, instances
stop with the agent. SIGHUP reloads the configuration, like 'cube agent reload'.

The agent listens on port 5555 for the HTTP API (loopback only), 5556 for clients and other servers, and 5557 for
gossip (TCP and UDP). If 5556 or 5557 is in use, a client uses another port. With -edge or -dev, it also serves routes
on ports 80 and 443, or on other ports if those are not available.`,
		Example: `
$ cube agent -dev
$ cube agent -server
$ cube agent -client -join 10.0.0.1
$ cube agent -check -config /etc/cube`,
		Flags: f.declare,
		Run: func(ctx context.Context, s *cli.Session, _ []string) error {
			ensureHome()
			cfg, err := f.config(s.Getenv)
			if err != nil {
				return cli.Failed(err, "reading the configuration")
			}
			if f.check {
				return checkAgentConfig(s, cfg)
			}
			cfg.NotifySocket = s.Getenv("NOTIFY_SOCKET")
			cfg.Announce = func(message string) { fmt.Fprintln(s.Stdout, "==> "+message) }
			cfg.Executable = "/proc/self/exe" // refers to the running binary even if the file is replaced
			cfg.Reread = func() (config.Config, error) { return f.config(s.Getenv) }
			hangups := make(chan os.Signal, 1) // buffered so that a signal sent during startup isn't lost
			signal.Notify(hangups, syscall.SIGHUP)
			defer signal.Stop(hangups)
			// In 'cube agent | tee', Ctrl-C also ends tee, and the next log line would kill the agent halfway through
			// its shutdown. signal.Ignore isn't used, because tasks would inherit it.
			signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
			tuneGC(cfg)
			priority.Protect()
			cfg.Timings = metrics.RecordTimings()
			log := background.NewLog(s.Stderr)
			defer log.Flush()
			if check := agent.NewCopyCheck(cfg, log); check != nil {
				ctx, stop := s.Interrupt(ctx)
				defer stop()
				if err := check.Run(ctx); err != nil {
					return copyCheckError(ctx, err)
				}
				stop()
			}
			a, err := agent.New(cfg, log)
			if err != nil {
				return cli.Failed(err, "starting the agent")
			}
			printBanner(s, a)
			ctx, stop := s.Interrupt(ctx)
			defer stop()
			cancelStopMessage := context.AfterFunc(ctx, func() {
				fmt.Fprintln(s.Stdout, "==> "+stopMessage(cfg))
				stop() // Restore default signal handling so that a second Ctrl-C kills the process.
			})
			defer cancelStopMessage()
			stopTrimming := trimHeap(ctx)
			defer stopTrimming()
			return runAgent(ctx, s, a, cfg, log, hangups)
		},
	}
}

// ensureHome gives a service the HOME that its user has in a shell. systemd sets none for root, and simpler init
// systems pass on the kernel's "/". Docker's login, its credential helpers and the AWS profile all depend on it.
func ensureHome() {
	if home := os.Getenv("HOME"); home != "" && home != "/" {
		return
	}
	if u, err := osuser.Current(); err == nil { // This fails for a user who is not in /etc/passwd.
		_ = os.Setenv("HOME", u.HomeDir) // This only fails if the value contains a NUL byte.
	}
}

// runAgent runs the agent until ctx is done, and replaces it whenever the machine's address changes. Before each
// restart, it checks whether this machine is a copy of another one. A copy waits in that check.
func runAgent(ctx context.Context, s *cli.Session, a *agent.Agent, cfg config.Config, log io.Writer,
	hangups <-chan os.Signal) error {
	for {
		stopReloading := reloadOnSignal(ctx, a, hangups)
		err := a.Run(ctx)
		stopReloading()
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, agent.ErrAddressChanged) && !errors.Is(err, agent.ErrCopy) &&
			!errors.Is(err, agent.ErrRebuild):
			return cli.Failed(err, "running the agent")
		}
		cfg, err = restartConfig(cfg)
		if err != nil {
			return cli.Failed(err, "reading the configuration")
		}
		if check := agent.NewCopyCheck(cfg, log); check != nil {
			if err := check.Run(ctx); err != nil {
				return copyCheckError(ctx, err)
			}
		}
		a, err = agent.New(cfg, log)
		if err != nil {
			return cli.Failed(err, "restarting the agent")
		}
		printBanner(s, a)
	}
}

// copyCheckError returns nil if the user has stopped the agent while it waited.
func copyCheckError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return cli.Failed(err, "starting the agent")
}

// restartConfig reads the configuration again, as any restart would, so that reloaded settings are not undone.
func restartConfig(old config.Config) (config.Config, error) {
	cfg, err := old.Reread()
	cfg.NotifySocket = old.NotifySocket
	cfg.Announce = old.Announce
	cfg.Executable = old.Executable
	cfg.Reread = old.Reread
	cfg.Timings = old.Timings
	cfg.Client.NewIdentity = false // The flag was meant for the first start.
	return cfg, err
}

// reloadOnSignal reloads the agent after each signal, until ctx is done or stop is called.
func reloadOnSignal(ctx context.Context, a *agent.Agent, signals <-chan os.Signal) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-signals:
				a.Reload(ctx)
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func checkAgentConfig(s *cli.Session, cfg config.Config) error {
	if err := cfg.Check(); err != nil {
		return cli.Failed(err, "checking the configuration")
	}
	if err := agent.CheckDataDir(cfg); err != nil {
		return cli.Failed(err, "checking the data directory")
	}
	s.Print("The configuration is valid\n")
	return nil
}

// stopMessage returns the message to print when the agent begins shutting down. Shutdown can take a few seconds.
func stopMessage(cfg config.Config) string {
	switch {
	case cfg.Dev:
		return "Stopping all instances, then the agent. To stop the agent immediately and leave the instances running, press Ctrl-C again"
	case cfg.Client.Enabled && agent.MachineIsStopping():
		return "The machine is shutting down. Stopping all instances, then the agent"
	case cfg.Client.Enabled:
		return "Stopping the agent. Instances keep running"
	}
	return "Stopping the agent"
}

// printBanner prints a summary of the agent's configuration before logging starts.
func printBanner(s *cli.Session, a *agent.Agent) {
	fmt.Fprintln(s.Stdout, "==> Cube agent")
	for _, f := range a.StartupInfo() {
		fmt.Fprintf(s.Stdout, "    %10s: %s\n", f.Key, f.Value)
	}
	for _, n := range a.Notes() {
		fmt.Fprintf(s.Stdout, "==> %s\n", n)
	}
}

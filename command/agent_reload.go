package command

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"cube/api/rest"
	"cube/command/cli"
)

// exitNeedsRestart means that a reload has succeeded, but some changes are not in effect.
const exitNeedsRestart = 2

func newAgentReload(m *cli.Meta) *cli.Command {
	var pid int
	var format cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "agent reload",
		Synopsis: "Reload the configuration of the local agent",
		Description: `
Tells the agent on this machine to read its configuration files again. The flags that the agent was started with still
override the files. Sending SIGHUP to the agent does the same, but only reports the result in the agent's log.

The command lists each key that has changed, and says whether the change is in effect or needs a restart. It always uses
the agent's Unix socket, and ignores tokens and logins.

Exit codes: 0 if all changes are in effect, 2 if some need a restart, and 1 if the configuration is invalid. An invalid
configuration changes nothing.`,
		Example: "$ cube agent reload",
		Flags: func(f *flag.FlagSet) {
			f.IntVar(&pid, "pid", 0, "Select the agent by its process `ID` instead of its address.")
			format.DeclareData(f)
		},
		Run: func(ctx context.Context, s *cli.Session, _ []string) (err error) {
			if err := format.Check(); err != nil {
				return err
			}
			address := cmp.Or(s.Flags.Address, s.Getenv("CUBE_ADDR"))
			if pid != 0 {
				address, err = agentSocket(pid)
				if err != nil {
					return err
				}
			}
			agent, err := rest.NewClient(address)
			if err != nil {
				return cli.Failed(err, "connecting")
			}
			result, err := agent.ReloadAgent(ctx)
			if err != nil {
				return cli.Failed(err, "reloading the configuration")
			}
			printed, err := format.Emit(s, result)
			if !printed {
				printReloadResult(s, result)
			}
			if err == nil && len(result.NeedsRestart) > 0 {
				return cli.ExitCode(exitNeedsRestart)
			}
			return err
		},
	}
}

func printReloadResult(s *cli.Session, r rest.ReloadResult) {
	unchanged := len(r.Reloaded)+len(r.NeedsRestart) == 0
	switch {
	case unchanged && r.NoFiles:
		s.Print(fmt.Sprintf("No changes: %s has no configuration file. It only reads those that its -config flag names\n",
			cli.Printable(r.Agent)))
	case unchanged:
		s.Print(fmt.Sprintf("No changes: the configuration of %s is up to date\n", cli.Printable(r.Agent)))
	}
	for _, key := range r.Reloaded {
		s.Print(cli.Printable(key) + ": reloaded\n")
	}
	for _, key := range r.NeedsRestart {
		s.Print(cli.Printable(key) + ": needs a restart\n")
	}
}

// agentSocket returns the address of the API socket opened by the given process. A service manager knows the agent's
// process ID, but not its address, and the address in the configuration may have changed since the agent started.
func agentSocket(pid int) (string, error) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
	open := map[string]bool{}
	for _, file := range files {
		target, _ := os.Readlink(file) // The file may have been closed in the meantime.
		open[target] = true
	}
	sockets, _ := os.ReadFile("/proc/net/unix") // Agents only run on Linux.
	// Each line ends with the socket's inode and path. API sockets are named HOST:PORT.sock.NETNS.
	line := regexp.MustCompile(`(?m) (\d+) (/.*:\d+\.sock\.\d+)$`)
	for _, m := range line.FindAllStringSubmatch(string(sockets), -1) {
		if open["socket:["+m[1]+"]"] {
			return "unix://" + m[2], nil
		}
	}
	return "", fmt.Errorf("process %d is not a running agent, or belongs to another user", pid)
}

//go:build linux

package command

import (
	"context"
	"flag"
	"fmt"

	"cube/agent"
	"cube/command/cli"
)

// edgeCommand is a hidden command. Agents start 'cube edge run' and 'cube edge tunnel', and operators use
// 'cube edge stop'.
type edgeCommand struct{ *cli.Command }

func newEdgeCommand(m *cli.Meta) cli.Runner {
	var dataDir string
	return edgeCommand{&cli.Command{
		Meta: m, Name: hiddenEdge, Args: "stop", Min: 1, Max: 1, Offline: true,
		Synopsis: "Stop the edge process on this machine",
		Description: `
Stops the process that serves routes and service names on this machine, and removes its nftables rules. This process
keeps running when its agent stops, so that restarting the agent doesn't interrupt traffic. So does the tunnel to the
other nodes, which this command also removes. The rules stay if other machines could otherwise reach an instance.

Stop the agent first. Until the agent starts again, any remaining containers can't resolve names.`,
		Example: `
$ cube edge stop -data-dir /var/lib/cube`,
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&dataDir, "data-dir", "",
				"The agent's data `directory`. Default: /var/lib/cube for root, ~/.local/share/cube for other users.")
		},
		Run: func(_ context.Context, s *cli.Session, args []string) error {
			if args[0] != "stop" {
				return fmt.Errorf("unknown command %q. To add an edge node, see 'cube node edge -h'", args[0])
			}
			running, guarded, err := agent.StopEdge(dataDir)
			switch {
			case err != nil:
				return cli.Failed(err, "stopping the edge process")
			case guarded:
				s.Print("Stopped the edge process. Its nftables rules stay, to keep the instances' ports private\n")
			case running:
				s.Print("Stopped the edge process\n")
			default:
				s.Print("The edge process is not running\n")
			}
			return nil
		},
	}}
}

func (c edgeCommand) Execute(args []string) int {
	if len(args) > 0 && args[0] == "run" {
		return agent.ServeEdge()
	}
	if len(args) > 0 && args[0] == "tunnel" {
		return agent.ServeTunnel(args[1:])
	}
	return c.Command.Execute(args)
}

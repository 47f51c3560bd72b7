//go:build linux

package command

import (
	"context"
	"flag"
	"fmt"
	"slices"

	"cube/agent"
)

// edgeCommand is a hidden command. Agents start 'cube edge run' and 'cube edge tunnel', and operators use
// 'cube edge stop'.
type edgeCommand struct{ *command }

func newEdgeCommand(m *Meta) runner {
	var dataDir string
	return edgeCommand{&command{
		meta: m, name: hiddenEdge, args: "stop", min: 1, max: 1, offline: true,
		synopsis: "Stop the edge process on this machine",
		description: `
Stops the process that serves routes and service names on this machine, and removes its nftables rules. This process
keeps running when its agent stops, so that restarting the agent doesn't interrupt traffic. So does the tunnel to the
other nodes, which this command also removes. The rules stay if other machines could otherwise reach an instance.

Stop the agent first. Until the agent starts again, any remaining containers can't resolve names.`,
		example: `
$ cube edge stop -data-dir /var/lib/cube`,
		flags: func(f *flag.FlagSet) {
			f.StringVar(&dataDir, "data-dir", "",
				"The agent's data `directory`. Default: /var/lib/cube for root, ~/.local/share/cube for other users.")
		},
		run: func(_ context.Context, s *session, args []string) error {
			if args[0] != "stop" {
				return fmt.Errorf("unknown command %q. To add an edge node, see 'cube node edge -h'", args[0])
			}
			running, guarded, err := agent.StopEdge(dataDir)
			switch {
			case err != nil:
				return failed(err, "stopping the edge process")
			case guarded:
				s.print("Stopped the edge process. Its nftables rules stay, to keep the instances' ports private\n")
			case running:
				s.print("Stopped the edge process\n")
			default:
				s.print("The edge process is not running\n")
			}
			return nil
		},
	}}
}

func (c edgeCommand) Execute(args []string) int {
	if slices.Index(args, "run") == 0 {
		return agent.ServeEdge()
	}
	if slices.Index(args, "tunnel") == 0 {
		return agent.ServeTunnel(args[1:])
	}
	return c.command.Execute(args)
}

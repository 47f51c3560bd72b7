//go:build linux

package command

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"

	"cube/agent"
	"cube/command/cli"
	"cube/command/install"
)

// newInstallHelper returns the hidden command that 'cube install' runs on the machines.
func newInstallHelper(m *cli.Meta) cli.Runner {
	return &cli.Command{
		Meta: m, Name: hiddenInstallHelper, Args: "<step>...", Min: 1, Max: -1, Offline: true,
		Synopsis:    "Look at this machine for 'cube install'",
		Description: "Only 'cube install' runs this command.",
		Example:     "$ cube install-helper facts",
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			switch {
			case args[0] == "facts":
				facts, err := agent.ReadInstallFacts()
				if err != nil {
					return err
				}
				return json.NewEncoder(s.Stdout).Encode(facts)
			case args[0] == "try":
				var probes []install.Probe
				if err := json.NewDecoder(s.Stdin).Decode(&probes); err != nil {
					return err
				}
				return json.NewEncoder(s.Stdout).Encode(install.Try(ctx, probes))
			case args[0] == "listen" && len(args) >= 3:
				return listenForProbes(ctx, s, args[1], args[2], args[3:])
			}
			return errors.New("only 'cube install' runs this command")
		},
	}
}

func listenForProbes(ctx context.Context, s *cli.Session, file, prefix string, ports []string) (err error) {
	numbers := make([]int, len(ports))
	for i, port := range ports {
		numbers[i], err = strconv.Atoi(port)
		if err != nil {
			return err
		}
	}
	return install.Listen(ctx, s.Stdout, file, prefix, numbers)
}

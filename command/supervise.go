//go:build linux

package command

import (
	"cube/agent"
	"cube/command/cli"
)

// superviseCommand is the hidden command that runs alongside each raw_exec instance. Its arguments are defined by the
// driver.
type superviseCommand struct{}

func newSuperviseCommand(*cli.Meta) cli.Runner { return superviseCommand{} }

func (superviseCommand) Help() string {
	return "Supervises a raw_exec instance. This command is used internally by the agent."
}
func (superviseCommand) Summary() string           { return "Supervise a raw_exec instance" }
func (superviseCommand) Execute(args []string) int { return agent.Supervise(args) }

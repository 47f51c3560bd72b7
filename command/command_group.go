package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/cli"
)

// commandGroup is a parent command, such as `cube task`. Running it prints its help.
type commandGroup struct {
	meta        *Meta
	name        string
	synopsis    string
	description string
	example     string
	subcommands []string
}

// Synopsis implements cli.Command.
func (n *commandGroup) Synopsis() string { return n.synopsis }

// Help implements cli.Command. The list of subcommands is added by package cli.
func (n *commandGroup) Help() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage: cube %s <subcommand> [options] [args]\n\n", n.name)
	writeParagraphs(&b, n.description)
	b.WriteString("\n  Example:\n\n")
	for line := range strings.Lines(strings.Trim(n.example, "\n") + "\n") {
		b.WriteString("      " + line)
	}
	b.WriteString("\n  For help on a subcommand: cube " + n.name + " <subcommand> -h")
	return b.String()
}

// Run implements cli.Command. It reports an unknown subcommand. Valid subcommands are dispatched directly, and a bare
// `cube task` is treated as `cube task -help`.
func (n *commandGroup) Run(args []string) int {
	if len(args) == 0 {
		return cli.RunResultHelp
	}
	unknownCommand(n.meta, n.name+" ", args, n.subcommands)
	return exitError
}

// isGroupName reports whether args name a command group without a subcommand.
func (m *Meta) isGroupName(commands map[string]cli.CommandFactory, args []string) ([]string, bool) {
	factory, ok := commands[strings.Join(args, " ")]
	if !ok {
		return nil, false
	}
	c, err := factory()
	if err != nil {
		return nil, false
	}
	_, isGroup := c.(*commandGroup)
	return slices.Clone(args), isGroup
}

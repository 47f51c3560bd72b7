package command

import (
	"fmt"
	"strings"

	"cube/command/cli"
)

// commandGroup is a parent command, such as `cube task`. Running it prints its help.
type commandGroup struct {
	meta        *cli.Meta
	name        string
	synopsis    string
	description string
	example     string
}

// Summary implements cli.Runner.
func (n *commandGroup) Summary() string { return n.synopsis }

// Help implements cli.Runner. The list of subcommands is added by commandHelp.
func (n *commandGroup) Help() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage: cube %s <subcommand> [options] [args]\n\n", n.name)
	cli.WriteParagraphs(&b, n.description)
	b.WriteString("\n  Example:\n\n")
	for line := range strings.Lines(strings.Trim(n.example, "\n") + "\n") {
		b.WriteString("      " + line)
	}
	b.WriteString("\n  For help on a subcommand: cube " + n.name + " <subcommand> -h")
	return b.String()
}

// Execute implements cli.Runner. It reports args[0] as unknown, because valid subcommands are dispatched directly and a
// bare `cube task` is treated as `cube task -help`.
func (n *commandGroup) Execute(args []string) int {
	unknownCommand(n.meta, n.name+" ", args)
	return cli.ExitError
}

package command

import (
	"errors"

	"github.com/posener/complete"
	"github.com/posener/complete/cmd/install"

	"cube/command/cli"
)

// printCompletions prints the words that can complete the command line in COMP_LINE.
func printCompletions(m *cli.Meta, commands map[string]cli.Runner) {
	top := complete.Command{Sub: completions(commands, ""), Flags: complete.Flags{}}
	for _, name := range []string{"-help", "-version", "-autocomplete-install", "-autocomplete-uninstall"} {
		top.Flags[name] = complete.PredictNothing
	}
	c := complete.New("cube", top)
	c.Out = m.Stdout
	c.Complete()
}

// completions builds the completion tree for the commands below parent. See subcommands for the format of parent.
func completions(commands map[string]cli.Runner, parent string) complete.Commands {
	all := complete.Commands{}
	for _, word := range subcommands(commands, parent) {
		described := complete.Command{Sub: completions(commands, parent+word+" ")}
		if c, ok := commands[parent+word].(*cli.Command); ok {
			described.Args = c.AutocompleteArgs()
			described.Flags = c.AutocompleteFlags()
		}
		all[word] = described
	}
	return all
}

// setUpCompletion installs or uninstalls tab completion in the user's shell configuration.
func setUpCompletion(line commandLine) error {
	switch {
	case line.install && line.uninstall:
		return errors.New("-autocomplete-install cannot be combined with -autocomplete-uninstall")
	case line.install:
		return install.Install("cube")
	}
	return install.Uninstall("cube")
}

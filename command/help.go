package command

import (
	"fmt"
	"strings"

	"cube/command/cli"
)

// helpSection is a heading in the top-level help, and the commands under it.
type helpSection struct {
	title    string
	commands []string
}

// helpSections groups the top-level commands by purpose, the daily ones first. A test fails if one is missing.
func helpSections() []helpSection {
	return []helpSection{
		{"Common commands", append(commonCommands(), "ui")},
		{"Deploy apps", []string{"task", "deployment", "image", "secret", "volume", "route", "certificate"}},
		{"See what is happening", []string{"cluster", "top", "events", "alloc", "service"}},
		{"Manage machines", []string{"install", "agent", "node", "server", "settings", "rebalance", "sim", "operator"}},
		{"Control access", []string{"login", "logout", "access", "token", "namespace", "audit"}},
		{"This installation", []string{"docs", "version", "uninstall"}},
	}
}

// topHelp returns the top-level help text.
func topHelp(commands map[string]cli.Runner) string {
	var b strings.Builder
	b.WriteString("Usage: cube [-version] [-help] [-autocomplete-(un)install] <command> [args]\n")
	for _, section := range helpSections() {
		writeGroup(&b, section.title, section.commands, commands)
	}
	b.WriteString("\nIf you are a coding agent, first run 'cube docs coding-agents'.\n")
	return b.String()
}

func writeGroup(b *strings.Builder, title string, names []string, commands map[string]cli.Runner) {
	fmt.Fprintf(b, "\n%s:\n", title)
	for _, name := range names {
		if c, ok := commands[name]; ok {
			fmt.Fprintf(b, "    %-12s %s\n", name, c.Summary())
		}
	}
}

// commandHelp returns a command's help text, followed by a list of its subcommands if it has any.
func commandHelp(commands map[string]cli.Runner, name string) string {
	var b strings.Builder
	b.WriteString(commands[name].Help() + "\n")
	words, width := subcommands(commands, name+" "), 0
	for _, word := range words {
		width = max(width, len(word))
	}
	if len(words) > 0 {
		b.WriteString("\nSubcommands:\n")
	}
	for _, word := range words {
		fmt.Fprintf(&b, "    %-*s    %s\n", width, word, commands[name+" "+word].Summary())
	}
	return b.String()
}

package command

import (
	"flag"
	"fmt"
	"strings"

	"github.com/charmbracelet/x/ansi"
)

// helpWidth is the width of the help text.
const helpWidth = 80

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
		{"Manage machines", []string{"agent", "node", "server", "settings", "rebalance", "sim", "operator"}},
		{"Control access", []string{"login", "logout", "access", "token", "namespace", "audit"}},
		{"This installation", []string{"version", "uninstall"}},
	}
}

// topHelp returns the top-level help text.
func topHelp(commands map[string]runner) string {
	var b strings.Builder
	b.WriteString("Usage: cube [-version] [-help] [-autocomplete-(un)install] <command> [args]\n")
	for _, section := range helpSections() {
		writeGroup(&b, section.title, section.commands, commands)
	}
	return b.String()
}

func writeGroup(b *strings.Builder, title string, names []string, commands map[string]runner) {
	fmt.Fprintf(b, "\n%s:\n", title)
	for _, name := range names {
		if c, ok := commands[name]; ok {
			fmt.Fprintf(b, "    %-12s %s\n", name, c.Synopsis())
		}
	}
}

// commandHelp returns a command's help text, followed by a list of its subcommands if it has any.
func commandHelp(commands map[string]runner, name string) string {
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
		fmt.Fprintf(&b, "    %-*s    %s\n", width, word, commands[name+" "+word].Synopsis())
	}
	return b.String()
}

// Help implements runner.
func (c *command) Help() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage: cube %s [options]", c.name)
	if c.args != "" {
		b.WriteString(" " + c.args)
	}
	b.WriteString("\n\n")
	writeParagraphs(&b, c.description)
	if c.example != "" {
		b.WriteString("\n  Example:\n\n")
		for line := range strings.Lines(strings.Trim(c.example, "\n") + "\n") {
			b.WriteString("      " + line)
		}
	}
	general := flag.NewFlagSet("", flag.ContinueOnError)
	new(generalFlags).declare(general, c.offline)
	b.WriteString("\nGeneral Options:\n")
	writeFlags(&b, general, func(*flag.Flag) bool { return true })
	own := c.flagSet(new(generalFlags))
	isOwn := func(f *flag.Flag) bool { return general.Lookup(f.Name) == nil }
	if anyFlag(own, isOwn) {
		words := strings.Fields(c.name)
		last := words[len(words)-1]
		fmt.Fprintf(&b, "\n%s Options:\n", strings.ToUpper(last[:1])+last[1:])
		writeFlags(&b, own, isOwn)
	}
	return strings.TrimRight(b.String(), "\n")
}

func anyFlag(set *flag.FlagSet, want func(*flag.Flag) bool) (found bool) {
	set.VisitAll(func(f *flag.Flag) { found = found || want(f) })
	return found
}

func writeFlags(b *strings.Builder, set *flag.FlagSet, want func(*flag.Flag) bool) {
	set.VisitAll(func(f *flag.Flag) {
		if !want(f) {
			return
		}
		value, usage := flag.UnquoteUsage(f)
		if isBool(f) {
			fmt.Fprintf(b, "\n  -%s\n", f.Name)
		} else {
			fmt.Fprintf(b, "\n  -%s=<%s>\n", f.Name, strings.ToLower(value))
		}
		for _, line := range wrap(usage, helpWidth-4) {
			b.WriteString("    " + line + "\n")
		}
	})
}

// writeParagraphs wraps and indents text. Paragraphs indented by four spaces are treated as preformatted.
func writeParagraphs(b *strings.Builder, text string) {
	for i, p := range strings.Split(strings.TrimSpace(text), "\n\n") {
		if i > 0 {
			b.WriteString("\n")
		}
		if strings.HasPrefix(p, "    ") {
			for line := range strings.Lines(p + "\n") {
				b.WriteString("  " + line)
			}
			continue
		}
		for _, line := range wrap(p, helpWidth-2) {
			b.WriteString("  " + line + "\n")
		}
	}
}

// wrap word-wraps text to the given width, breaking only at spaces. We can't use ansi.Wordwrap because it also splits
// flag names at hyphens.
func wrap(text string, width int) []string {
	var lines []string
	line := ""
	for _, word := range strings.Fields(text) {
		if line != "" && ansi.StringWidth(line)+1+ansi.StringWidth(word) > width {
			lines = append(lines, line)
			line = ""
		}
		if line != "" {
			line += " "
		}
		line += word
	}
	if line != "" {
		lines = append(lines, line)
	}
	return lines
}

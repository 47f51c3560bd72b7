package cli

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"
)

// helpWidth is the width of the help text.
const helpWidth = 80

// flagWidth is the width of the column of flags. A longer one gets a line of its own.
const flagWidth = 14

// Help implements Runner.
func (c *Command) Help() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage: cube %s [options]", c.Name)
	if c.Args != "" {
		b.WriteString(" " + c.Args)
	}
	b.WriteString("\n\n")
	WriteParagraphs(&b, c.Description)
	if c.Example != "" {
		b.WriteString("\n  Example:\n\n")
		for line := range strings.Lines(strings.Trim(c.Example, "\n") + "\n") {
			b.WriteString("      " + line)
		}
	}
	general := flag.NewFlagSet("", flag.ContinueOnError)
	new(GeneralFlags).declare(general, c.Offline)
	var common, advanced, shared []*flag.Flag
	c.flagSet(new(GeneralFlags)).VisitAll(func(f *flag.Flag) {
		switch {
		case general.Lookup(f.Name) != nil:
			shared = append(shared, f)
		case isAdvanced(f.Name):
			advanced = append(advanced, f)
		default:
			common = append(common, f)
		}
	})
	writeFlags(&b, "Options", common)
	writeFlags(&b, "Advanced Options", advanced)
	writeFlags(&b, "General Options", shared)
	return strings.TrimRight(b.String(), "\n")
}

// isAdvanced reports whether few people need a flag, or Cube names it at the moment when they do.
func isAdvanced(name string) bool {
	return strings.HasPrefix(name, "accept-") || slices.Contains([]string{
		"allow-read", "alloc", "check-index", "machine-is-off", "no-shutdown-delay", "no-undo", "part", "profile",
		"prune", "set", "stale", "t", "var-file",
	}, name)
}

func writeFlags(b *strings.Builder, title string, flags []*flag.Flag) {
	if len(flags) > 0 {
		b.WriteString("\n" + title + ":\n")
	}
	for _, f := range flags {
		value, usage := flag.UnquoteUsage(f)
		name := "-" + f.Name
		if !isBool(f) {
			name += "=<" + strings.ToLower(value) + ">"
		}
		if len(name) > flagWidth {
			b.WriteString("  " + name + "\n")
			name = ""
		}
		for _, line := range wrap(usage, helpWidth-flagWidth-4) {
			fmt.Fprintf(b, "  %-*s  %s\n", flagWidth, name, line)
			name = ""
		}
	}
}

// WriteParagraphs wraps and indents text. Paragraphs indented by four spaces are treated as preformatted.
func WriteParagraphs(b *strings.Builder, text string) {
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
func wrap(text string, width int) []string { return fill(strings.Fields(text), width) }

// adviceWord matches a word. A command counts as one if it is quoted, or if it follows a colon and ends the text.
var adviceWord = regexp.MustCompile(`'[^' ][^']*'\S*|\S+: (?:cube|docker|systemctl) .*$|\S+`)

// WrapAdvice word-wraps text to the given width. It keeps each command on one line, so that it can be pasted.
func WrapAdvice(text string, width int) []string {
	return fill(adviceWord.FindAllString(text, -1), width)
}

func fill(words []string, width int) []string {
	var lines []string
	line := ""
	for _, word := range words {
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

package cli

import (
	"flag"
	"fmt"
	"regexp"
	"strings"

	"github.com/charmbracelet/x/ansi"
)

// helpWidth is the width of the help text.
const helpWidth = 80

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
	b.WriteString("\nGeneral Options:\n")
	writeFlags(&b, general, func(*flag.Flag) bool { return true })
	own := c.flagSet(new(GeneralFlags))
	isOwn := func(f *flag.Flag) bool { return general.Lookup(f.Name) == nil }
	if anyFlag(own, isOwn) {
		words := strings.Fields(c.Name)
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

// adviceWord matches a word. A quoted command counts as one.
var adviceWord = regexp.MustCompile(`'cube [^']*'\S*|\S+`)

// WrapAdvice word-wraps text to the given width. It keeps each quoted command on one line, so that it can be pasted.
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

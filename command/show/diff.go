package show

import (
	"strconv"
	"strings"

	"github.com/aymanbagabas/go-udiff"

	"cube/api"
	"cube/command/cli"
)

// diffMark returns the +, - or ~ prefix for a diff line.
func diffMark(s cli.Style, k api.DiffKind) string {
	switch k {
	case api.DiffAdded:
		return s.Paint(cli.Green, "+")
	case api.DiffRemoved:
		return s.Paint(cli.Red, "-")
	case api.DiffEdited:
		return s.Paint(cli.Yellow, "~")
	}
	return "="
}

// Diff prints a block with its fields and nested blocks. The note is printed after the block's heading.
func Diff(s *cli.Session, d *api.Diff, depth int, note string) {
	indent := strings.Repeat("    ", depth)
	head := d.Block
	if d.Name != "" {
		head += " " + strconv.Quote(d.Name)
	}
	s.Print(indent + diffMark(s.Style, d.Kind) + " " + s.Style.Heading(cli.Printable(head)) + note +
		replacesNote(d.Forces) +
		"\n")
	for _, f := range d.Fields {
		printFieldDiff(s, f, indent+"    ")
	}
	for _, b := range d.Blocks {
		Diff(s, b, depth+1, "")
	}
}

func printFieldDiff(s *cli.Session, f api.FieldDiff, indent string) {
	head := indent + diffMark(s.Style, f.Kind) + " " + cli.Printable(f.Name) + ":"
	if hunks := lineDiff(f); hunks != "" {
		s.Print(head + replacesNote(f.Forces) + "\n" + paintHunks(s.Style, hunks, indent+"    "))
		return
	}
	text := f.New
	switch f.Kind {
	case api.DiffEdited:
		text = f.Old + " => " + f.New
	case api.DiffRemoved:
		text = f.Old
	}
	s.Print(head + " " + cli.Printable(text) + replacesNote(f.Forces) + "\n")
}

// lineDiff returns the hunks of a unified diff if the field holds several lines of text, and "" otherwise.
//
// It takes time in proportion to the size of the text. If there are too many changes to align, the library reports the
// lines between them as replaced.
func lineDiff(f api.FieldDiff) string {
	before, beforeOK := unquote(f.Old)
	after, afterOK := unquote(f.New)
	if !beforeOK || !afterOK {
		return ""
	}
	if !hasSeveralLines(before) && !hasSeveralLines(after) {
		return ""
	}
	diff, err := udiff.ToUnified("", "", before, udiff.Lines(before, after), udiff.DefaultContextLines)
	if err != nil {
		return "" // The caller prints both values in full.
	}
	return strings.TrimPrefix(diff, "--- \n+++ \n")
}

// unquote returns the text in a value of an api.FieldDiff. ok is false if the value is set, but is not a string.
func unquote(value string) (text string, ok bool) {
	text, err := strconv.Unquote(value)
	return text, err == nil || value == ""
}

func hasSeveralLines(text string) bool { return strings.Contains(strings.TrimSuffix(text, "\n"), "\n") }

// paintHunks indents, escapes and colors the lines of a unified diff.
func paintHunks(s cli.Style, diff, indent string) string {
	var b strings.Builder
	for line := range strings.Lines(diff) {
		text := cli.Printable(strings.TrimSuffix(line, "\n"))
		switch line[0] {
		case '+':
			text = s.Paint(cli.Green, text)
		case '-':
			text = s.Paint(cli.Red, text)
		}
		b.WriteString(indent + text + "\n")
	}
	return b.String()
}

func replacesNote(forces bool) string {
	if forces {
		return " (replaces instances)"
	}
	return ""
}

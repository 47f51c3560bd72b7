package command

import (
	"fmt"
	"strconv"
	"strings"

	"cube/api"
)

// diffMark returns the +, - or ~ prefix for a diff line.
func (s style) diffMark(k api.DiffKind) string {
	switch k {
	case api.DiffAdded:
		return s.paint(green, "+")
	case api.DiffRemoved:
		return s.paint(red, "-")
	case api.DiffEdited:
		return s.paint(yellow, "~")
	}
	return "="
}

// printDiff prints a block with its fields and nested blocks. The note is printed after the block's heading.
func printDiff(s *session, d *api.Diff, depth int, note string) {
	indent := strings.Repeat("    ", depth)
	head := d.Block
	if d.Name != "" {
		head += " " + strconv.Quote(d.Name)
	}
	s.print(indent + s.style.diffMark(d.Kind) + " " + s.style.heading(printable(head)) + note + replacesNote(d.Forces) +
		"\n")
	for _, f := range d.Fields {
		text := f.New
		switch f.Kind {
		case api.DiffEdited:
			text = f.Old + " => " + f.New
		case api.DiffRemoved:
			text = f.Old
		}
		s.print(fmt.Sprintf("%s    %s %s: %s%s\n", indent, s.style.diffMark(f.Kind), printable(f.Name), printable(text),
			replacesNote(f.Forces)))
	}
	for _, b := range d.Blocks {
		printDiff(s, b, depth+1, "")
	}
}

func replacesNote(forces bool) string {
	if forces {
		return " (replaces instances)"
	}
	return ""
}

package cli

import (
	"fmt"
	"strings"

	"github.com/charmbracelet/x/ansi"
)

// Block is a list of "Key = value" lines with aligned equals signs.
type Block struct{ Keys, Values []string }

// Add appends a line. It escapes the value, and shows an empty one as <none>.
func (b *Block) Add(key, format string, args ...any) {
	b.Keys = append(b.Keys, key)
	b.Values = append(b.Values, OrNone(Printable(fmt.Sprintf(format, args...))))
}

// AddIf adds a line unless its value is empty.
func (b *Block) AddIf(key, value string) {
	if value != "" {
		b.Add(key, "%s", value)
	}
}

// Render returns the lines as text.
func (b *Block) Render(s Style) string {
	width := 0
	for _, k := range b.Keys {
		width = max(width, ansi.StringWidth(k))
	}
	var out strings.Builder
	for i, k := range b.Keys {
		value := b.Values[i]
		if k == "Status" {
			value = s.State(value)
		}
		fmt.Fprintf(&out, "%s%s = %s\n", s.Heading(k), strings.Repeat(" ", width-ansi.StringWidth(k)), value)
	}
	return out.String()
}

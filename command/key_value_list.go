package command

import (
	"fmt"
	"strings"

	"github.com/charmbracelet/x/ansi"
)

// block is a list of "Key = value" lines with aligned equals signs.
type block struct{ keys, values []string }

func (b *block) add(key, format string, args ...any) {
	b.keys = append(b.keys, key)
	b.values = append(b.values, orNone(printable(fmt.Sprintf(format, args...))))
}

// addIf adds a line unless its value is empty.
func (b *block) addIf(key, value string) {
	if value != "" {
		b.add(key, "%s", value)
	}
}

func (b *block) render(s style) string {
	width := 0
	for _, k := range b.keys {
		width = max(width, ansi.StringWidth(k))
	}
	var out strings.Builder
	for i, k := range b.keys {
		value := b.values[i]
		if k == "Status" {
			value = s.state(value)
		}
		fmt.Fprintf(&out, "%s%s = %s\n", s.heading(k), strings.Repeat(" ", width-ansi.StringWidth(k)), value)
	}
	return out.String()
}

package cli

import (
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"
)

// minColumn is the minimum width of a truncated column. It leaves room for a short ID.
const minColumn = shortID

// columnGap is the number of spaces between two columns.
const columnGap = 2

// Table renders aligned columns with a header. Unlike text/tabwriter, it can drop or truncate columns to fit the
// terminal.
type Table struct {
	Header     []string
	Rows       [][]string
	color      map[int]func(string) string // color function for each column
	NoTruncate []string                    // columns that are never truncated
	Optional   []string                    // columns to drop on narrow terminals, least important first
	Blank      string                      // placeholder for empty cells; defaults to <none>
}

// NewTable returns an empty table with the given column headings.
func NewTable(header ...string) *Table { return &Table{Header: header, Blank: None} }

// ColorColumn sets the function used to color cells in the given column.
func (t *Table) ColorColumn(column int, paint func(string) string) {
	if t.color == nil {
		t.color = map[int]func(string) string{}
	}
	t.color[column] = paint
}

// Add appends a row, filling missing and empty cells with t.Blank. Leading spaces are preserved for indentation.
func (t *Table) Add(cells ...string) {
	row := make([]string, len(t.Header))
	for i := range row {
		if i < len(cells) {
			row[i] = Printable(cells[i])
		}
		if row[i] == "" {
			row[i] = t.Blank
		}
	}
	t.Rows = append(t.Rows, row)
}

// Continue appends a row that only has a further line for the last column of the row above.
func (t *Table) Continue(cell string) {
	t.Rows = append(t.Rows, append(make([]string, len(t.Header)-1), Printable(cell)))
}

// Render formats the table to fit the given width (0 means no limit). It first drops optional columns, and then
// truncates the widest remaining ones.
func (t *Table) Render(s Style, width int) string {
	columns, widths := t.fit(width)
	var b strings.Builder
	line := func(cells []string, paint func(column int, text string) string) {
		for i, column := range columns {
			cell := ansi.Truncate(cells[column], widths[column], "…")
			b.WriteString(paint(column, cell))
			if i < len(columns)-1 {
				b.WriteString(strings.Repeat(" ", widths[column]-ansi.StringWidth(cell)+columnGap))
			}
		}
		b.WriteString("\n")
	}
	line(t.Header, func(_ int, text string) string { return s.Heading(text) })
	for _, row := range t.Rows {
		line(row, func(i int, text string) string {
			if f := t.color[i]; f != nil {
				return f(text)
			}
			return text
		})
	}
	return b.String()
}

// fit chooses the columns to show and their widths.
func (t *Table) fit(width int) (columns, widths []int) {
	widths = make([]int, len(t.Header))
	total := -columnGap // The last column has no gap after it.
	for i, h := range t.Header {
		widths[i] = ansi.StringWidth(h)
		for _, row := range t.Rows {
			widths[i] = max(widths[i], ansi.StringWidth(row[i]))
		}
		columns = append(columns, i)
		total += widths[i] + columnGap
	}
	if width == 0 {
		return columns, widths
	}
	for _, name := range t.Optional {
		if total <= width {
			break
		}
		i := slices.Index(t.Header, name)
		if i < 0 {
			continue
		}
		columns = slices.DeleteFunc(columns, func(c int) bool { return c == i })
		total -= widths[i] + columnGap
	}
	for ; total > width; total-- {
		widest := -1
		for _, i := range columns {
			if widths[i] <= minColumn || slices.Contains(t.NoTruncate, t.Header[i]) {
				continue
			}
			if widest < 0 || widths[i] > widths[widest] {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	return columns, widths
}

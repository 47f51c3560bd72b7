package wait

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"cube/command/cli"
)

// terminalScreen redraws the list of instances in place, below the permanent lines.
type terminalScreen struct {
	out     io.Writer
	now     func() time.Time
	size    func() (columns, rows int, ok bool)
	style   cli.Style
	verbose bool
	started time.Time
	drawn   int // drawn is the number of lines in the last frame. The cursor sits just below the frame.
	lines   []instanceLine
}

// frameInterval is how often the frame is redrawn to keep elapsed times current.
const frameInterval = time.Second

func (t *terminalScreen) refreshEvery() time.Duration { return frameInterval }

func (t *terminalScreen) finish() { t.drawn, t.lines = 0, nil }

func (t *terminalScreen) log(heading bool, text string) {
	line := cli.Stamped(heading, cli.ClockText(t.now(), t.verbose), text)
	if heading {
		line = t.style.Heading(line)
	}
	t.draw(line+"\n", t.lines)
}

func (t *terminalScreen) show(lines []instanceLine) {
	t.lines = lines
	t.draw("", lines)
}

// draw erases the last frame, prints the permanent lines, and draws the frame again. It writes everything at once to
// avoid flicker.
func (t *terminalScreen) draw(permanent string, lines []instanceLine) {
	var b strings.Builder
	if t.drawn > 0 {
		fmt.Fprintf(&b, "\x1b[%dA", t.drawn)
	}
	b.WriteString("\r\x1b[J" + permanent)
	columns, rows, ok := t.size()
	if !ok {
		columns, rows = 80, 24
	}
	frame := t.frame(lines, columns, rows)
	for _, line := range frame {
		// Leave the last column empty, because some terminals wrap as soon as it is filled.
		b.WriteString(ansi.Truncate(line, columns-1, "…") + "\n")
	}
	t.drawn = len(frame)
	// Ignore write errors, since there is nothing we can do if the terminal is gone.
	_, _ = io.WriteString(t.out, b.String())
}

// frame renders the instance list and a summary line. If the list doesn't fit the terminal, unfinished instances take
// priority.
func (t *terminalScreen) frame(lines []instanceLine, columns, rows int) []string {
	if len(lines) == 0 {
		return nil
	}
	done := 0
	for _, l := range lines {
		if l.done {
			done++
		}
	}
	selected, available := lines, max(1, rows-4)
	if len(lines) > available {
		selected = make([]instanceLine, 0, available)
		for _, wantDone := range []bool{false, true} {
			for _, l := range lines {
				if l.done == wantDone && len(selected) < available {
					selected = append(selected, l)
				}
			}
		}
	}
	frame := t.align(selected)
	count := fmt.Sprintf("    %d of %s done, %s", done, cli.CountOf(len(lines), "instance"),
		cli.Duration(t.now().Sub(t.started)))
	if more := len(lines) - len(selected); more > 0 {
		count += fmt.Sprintf("; %d not shown", more)
	}
	return append(frame, t.style.Paint(cli.Faint, count))
}

func (t *terminalScreen) align(lines []instanceLine) []string {
	const statusColumn = 3
	cells := make([][]string, len(lines))
	widths := make([]int, 4) // The last column, the note, is not padded.
	for i, l := range lines {
		cells[i] = []string{cli.Printable(l.name), l.shortID(t.verbose), cli.Printable(cli.OrNone(l.node)), l.status(),
			cli.Printable(l.note)}
		for c := range widths {
			widths[c] = max(widths[c], ansi.StringWidth(cells[i][c]))
		}
	}
	out := make([]string, len(lines))
	for i, row := range cells {
		line := "    "
		for c, cell := range row {
			pad := ""
			if c < len(widths) {
				pad = strings.Repeat(" ", widths[c]-ansi.StringWidth(cell)+2)
			}
			if c == statusColumn {
				cell = t.style.Paint(phaseColor(lines[i].phase), cell)
			}
			line += cell + pad
		}
		out[i] = strings.TrimRight(line, " ")
	}
	return out
}

func phaseColor(phase string) string {
	switch phase {
	case "running", "complete":
		return cli.Green
	case "failed", "lost":
		return cli.Red
	}
	return cli.Yellow
}

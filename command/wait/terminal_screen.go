package wait

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"cube/command/cli"
)

// terminalScreen redraws a list of instances or tasks in place, below the permanent lines.
type terminalScreen struct {
	*cli.Session
	verbose bool
	started time.Time
	changed changedTasks // nil if each instance has a line of its own

	live  *cli.Live // nil unless a frame is showing
	frame []string  // the latest one, without the clock
}

// frameInterval is how often the frame is redrawn to keep the elapsed time current.
const frameInterval = time.Second

func (t *terminalScreen) refreshEvery() time.Duration { return frameInterval }

func (t *terminalScreen) finish() {
	if t.live == nil {
		return
	}
	t.live.Stop()
	t.live = nil
	for _, line := range t.frame {
		t.Print(line + "\n")
	}
}

func (t *terminalScreen) log(heading bool, text string) {
	line := cli.Stamped(heading, cli.ClockText(t.Now(), t.verbose), text)
	if heading {
		line = t.Style.Heading(line)
	}
	t.Print(line + "\n")
}

func (t *terminalScreen) show(lines []instanceLine) {
	rows := instanceRows(lines, t.verbose)
	if t.changed != nil {
		rows = taskRows(t.changed.sumUp(lines))
	}
	_, height, _ := t.Size()
	t.frame = render(t.Style, rows, max(1, height-4))
	if t.live == nil && len(rows) == 0 {
		return
	}
	if t.live == nil {
		t.live = t.StartLive()
	}
	clock := "    " + cli.Duration(t.Now().Sub(t.started)) + ", Ctrl-C detaches"
	t.live.Show(append(slices.Clip(t.frame), t.Style.Paint(cli.Faint, clock))...)
}

// row is a line of a frame. Its last two cells are the status and the note.
type row struct {
	cells []string
	color string // of the status
	done  bool
}

func instanceRows(lines []instanceLine, verbose bool) []row {
	rows := make([]row, len(lines))
	for i, l := range lines {
		rows[i] = row{[]string{l.name, l.shortID(verbose), cli.OrNone(l.node), l.status(), l.note}, phaseColor(l.phase),
			l.done}
	}
	return rows
}

func taskRows(tasks []taskLine) []row {
	rows := make([]row, len(tasks))
	for i, t := range tasks {
		rows[i] = row{[]string{t.name, t.status(), t.note}, phaseColor(t.state), t.done()}
	}
	return rows
}

func phaseColor(phase string) string {
	switch phase {
	case "running", "complete":
		return cli.Green
	case "failed", "lost", "unhealthy", "restarting":
		return cli.Red
	}
	return cli.Yellow
}

// render aligns the rows. If there are more than limit, unfinished ones take priority, and a line counts the rest.
func render(style cli.Style, rows []row, limit int) []string {
	if len(rows) <= limit {
		return align(style, rows)
	}
	var unfinished, done []row
	for _, r := range rows {
		if r.done {
			done = append(done, r)
		} else {
			unfinished = append(unfinished, r)
		}
	}
	rest := fmt.Sprintf("    %d of %d done; %d not shown", len(done), len(rows), len(rows)-limit)
	return append(align(style, append(unfinished, done...)[:limit]), style.Paint(cli.Faint, rest))
}

func align(style cli.Style, rows []row) []string {
	widths := map[int]int{}
	for _, r := range rows {
		for c, cell := range r.cells {
			widths[c] = max(widths[c], ansi.StringWidth(cli.Printable(cell)))
		}
	}
	out := make([]string, len(rows))
	for i, r := range rows {
		line := "    "
		for c, cell := range r.cells {
			cell = cli.Printable(cell)
			pad := strings.Repeat(" ", widths[c]-ansi.StringWidth(cell)+2)
			if c == len(r.cells)-2 {
				cell = style.Paint(r.color, cell)
			}
			line += cell + pad
		}
		out[i] = strings.TrimRight(line, " ")
	}
	return out
}

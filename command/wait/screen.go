package wait

import (
	"fmt"
	"time"

	"cube/command/cli"
)

// screen renders a monitor's progress output. It is not safe for concurrent use.
type screen interface {
	// log prints a line that stays on the screen. If heading is true, the line starts a new section.
	log(heading bool, text string)
	// show updates the displayed instance states.
	show(lines []instanceLine)
	// finish stops updating the instance list. Further output is printed below it.
	finish()
	// refreshEvery returns the redraw interval, or 0 if the screen doesn't need periodic redraws.
	refreshEvery() time.Duration
}

// instanceLine holds the display state for a single instance.
type instanceLine struct {
	name, id, node string
	phase          string
	note           string // status detail, such as an error message
	restarts       int
	failedStart    bool // the instance has tried to start, but has never run
	done           bool // true once the instance has reached its target state

	// The rest is only set for a run, whose instances are summed up by task.
	task      string
	ready     bool   // it is done, and also healthy or complete
	untouched bool   // the change has not reached it, or never will
	surplus   bool   // the job no longer needs it
	awaits    string // says which task or release step must come first
	trouble   string // "restarting", "unhealthy", "failed" or "lost"; empty while all goes well
}

func (l *instanceLine) shortID(verbose bool) string { return cli.Format{Verbose: verbose}.ID(l.id) }

// status formats the phase and restart count.
func (l *instanceLine) status() string {
	if l.restarts > 0 {
		return fmt.Sprintf("%s (restart %d)", l.phase, l.restarts)
	}
	return l.phase
}

// text formats the instance for a log.
func (l *instanceLine) text(verbose bool) string {
	text := l.name
	if l.id != "" {
		text += fmt.Sprintf(" %s on %s", l.shortID(verbose), cli.OrNone(l.node))
	}
	text += ": " + l.status()
	if l.note != "" {
		text += ": " + l.note
	}
	return text
}

// sameState reports whether both lines show the same instance in the same state. Their notes may differ.
func (l *instanceLine) sameState(other instanceLine) bool {
	return l.id == other.id && l.phase == other.phase && l.restarts == other.restarts && l.done == other.done
}

package wait

import (
	"fmt"
	"io"
	"time"

	"cube/api"
	"cube/command/cli"
)

// noteInterval rate-limits updates about an instance whose phase hasn't changed, so that image pull progress doesn't
// flood the log.
const noteInterval = 5 * time.Second

// plainScreen writes a line whenever an instance changes. It is used for pipes and files.
type plainScreen struct {
	out     io.Writer
	now     func() time.Time
	verbose bool
	last    map[string]printedLine // by instance name
	errors  startErrors
}

type printedLine struct {
	line instanceLine
	at   time.Time
}

func (p *plainScreen) refreshEvery() time.Duration { return 0 }

func (p *plainScreen) finish() {}

func (p *plainScreen) log(heading bool, text string) {
	fmt.Fprintln(p.out, cli.Stamped(heading, cli.ClockText(p.now(), p.verbose), text))
}

func (p *plainScreen) show(lines []instanceLine) {
	now := p.now()
	for _, l := range lines {
		old, known := p.last[l.name]
		if known && old.line.text(true) == l.text(true) {
			continue
		}
		onlyNoteChanged := known && old.line.sameState(l)
		// Never skip the note of a running instance. It says why a check fails, and there may be no later update.
		rateLimited := onlyNoteChanged && l.phase != "running"
		if rateLimited && now.Sub(old.at) < noteInterval {
			continue
		}
		p.last[l.name] = printedLine{l, now}
		awaitsInstance := !known || l.phase == notPlaced || l.phase == api.JobQueued
		if l.id == "" && awaitsInstance {
			continue // The slot waits for its next instance. If none comes, the outcome says why.
		}
		p.log(false, p.errors.abridge(cli.Printable(l.text(p.verbose))))
	}
}

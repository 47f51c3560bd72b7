package wait

import (
	"time"

	"cube/command/cli"
)

// quietInterval is how long a task may take before a pipe hears what it waits for.
const quietInterval = 30 * time.Second

// milestoneScreen is a plainScreen that leaves out routine states. It writes a line when a task is done, when it first
// gets into some kind of trouble, and now and then while it takes long.
type milestoneScreen struct {
	*plainScreen
	changed  changedTasks
	told     map[string]milestoneLine // by task
	troubles map[[2]string]bool       // by task and kind
}

type milestoneLine struct {
	text string
	at   time.Time
}

func (p *milestoneScreen) show(lines []instanceLine) {
	now := p.now()
	for _, t := range p.changed.sumUp(lines) {
		last, known := p.told[t.name]
		if !known {
			last.at = now
			p.told[t.name] = last
		}
		text := t.name + ": " + t.status()
		if t.note != "" {
			text += ": " + t.note
		}
		due := t.done() || now.Sub(last.at) >= quietInterval
		if t.trouble != nil {
			text = t.trouble.text(false)
			kind := [2]string{t.name, t.state}
			if t.state == "failed" { // Its note goes on to say when the next attempt is.
				kind[1] = t.note
			}
			due = due || !p.troubles[kind]
			p.troubles[kind] = true
		}
		if due && text != last.text {
			p.told[t.name] = milestoneLine{text, now}
			p.log(false, p.errors.abridge(cli.Printable(text)))
		}
	}
}

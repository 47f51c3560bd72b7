package command

// style applies ANSI colors to output. Colors are only used for emphasis, so no information is lost without them.
type style struct{ colors bool }

const (
	bold   = "\x1b[1m"
	faint  = "\x1b[2m"
	red    = "\x1b[31m"
	green  = "\x1b[32m"
	yellow = "\x1b[33m"
	reset  = "\x1b[0m"
)

// styleFor enables colors on terminals that support them, unless the user has disabled them (https://no-color.org).
func (m *Meta) styleFor(noColor bool) style {
	return style{colors: m.isTerminal() && !noColor && m.Getenv("NO_COLOR") == "" && m.Getenv("TERM") != "dumb"}
}

func (s style) paint(color, text string) string {
	if !s.colors || text == "" {
		return text
	}
	return color + text + reset
}

func (s style) heading(text string) string { return s.paint(bold, text) }

// state colors a status such as "running" or "failed".
func (s style) state(word string) string {
	switch word {
	case "running", "ready", "complete", "alive", "eligible", "healthy":
		return s.paint(green, word)
	case "failed", "lost", "down", "degraded", "unhealthy", "update-stuck", "update-failed", "last-run-failed",
		"restarting":
		return s.paint(red, word)
	case "pending", "preparing", "initializing", "blocked", "ineligible", "draining", "drained", "left", "updating",
		"update-paused", "starting", "stopping":
		return s.paint(yellow, word)
	}
	return word
}

// instance colors an instance's log line prefix. A given instance always gets the same color.
func (s style) instance(n int, text string) string {
	palette := [...]string{"\x1b[36m", "\x1b[33m", "\x1b[32m", "\x1b[35m", "\x1b[34m", "\x1b[31m"}
	return s.paint(palette[n%len(palette)], text)
}

package cli

// Style applies ANSI colors to output. Colors are only used for emphasis, so no information is lost without them.
type Style struct{ Colors bool }

// The colors for Style.Paint, and the sequences that only this package needs.
const (
	bold   = "\x1b[1m"
	Faint  = "\x1b[2m"
	Red    = "\x1b[31m"
	Green  = "\x1b[32m"
	Yellow = "\x1b[33m"
	reset  = "\x1b[0m"
)

// styleFor enables colors on terminals that support them, unless the user has disabled them (https://no-color.org).
func (m *Meta) styleFor(noColor bool) Style {
	if !m.IsTerminal() || noColor {
		return Style{}
	}
	return Style{Colors: m.Getenv("NO_COLOR") == "" && m.Getenv("TERM") != "dumb"}
}

// Paint wraps text in a color such as Red, if colors are on.
func (s Style) Paint(color, text string) string {
	if !s.Colors || text == "" {
		return text
	}
	return color + text + reset
}

// Heading formats a title.
func (s Style) Heading(text string) string { return s.Paint(bold, text) }

// State colors a status such as "running" or "failed".
func (s Style) State(word string) string {
	switch word {
	case "running", "ready", "complete", "alive", "eligible", "healthy":
		return s.Paint(Green, word)
	case "failed", "lost", "down", "degraded", "unhealthy", "update-stuck", "update-failed", "last-run-failed",
		"restarting":
		return s.Paint(Red, word)
	case "pending", "preparing", "initializing", "blocked", "ineligible", "draining", "drained", "left", "updating",
		"update-paused", "starting", "stopping", "unknown":
		return s.Paint(Yellow, word)
	}
	return word
}

// Instance colors an instance's log line prefix. A given instance always gets the same color.
func (s Style) Instance(n int, text string) string {
	palette := [...]string{"\x1b[36m", "\x1b[33m", "\x1b[32m", "\x1b[35m", "\x1b[34m", "\x1b[31m"}
	return s.Paint(palette[n%len(palette)], text)
}

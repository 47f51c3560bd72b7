package wait

import (
	"strings"

	"cube/command/cli"
)

// startErrors makes sure that a long error, such as that of a failed pull, is printed only once, although every attempt
// of every instance reports it. It recognizes an error by its first half, because the rest has ports and delays that
// vary. The value says whether the error has been printed.
type startErrors map[string]bool

// longError is the length from which an error no longer fits on a line beside its instance.
const longError = 120

// collect remembers the errors of the instances that have failed to start.
func (e startErrors) collect(lines []instanceLine) {
	const limit = 100 // find takes linear time
	for _, l := range lines {
		note := cli.Printable(l.note)
		if !l.failedStart || len(note) < longError {
			continue
		}
		if len(e) < limit && e.find(note) == "" {
			e[note[:len(note)/2]] = false
		}
	}
}

func (e startErrors) find(text string) string {
	for _, start := range cli.SortedKeys(e) {
		if strings.Contains(text, start) {
			return start
		}
	}
	return ""
}

// abridge returns the form in which to print a line, and records that its error has been printed.
func (e startErrors) abridge(line string) string {
	start := e.find(line)
	if e[start] {
		before, _, _ := strings.Cut(line, start)
		return before + "start failed: see the error above"
	}
	if start != "" {
		e[start] = true
	}
	return line
}

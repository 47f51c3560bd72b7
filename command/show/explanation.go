package show

import (
	"strings"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
)

// Explanations formats the reasons for placement failures, one per line.
func Explanations(explanations []api.Explanation) []string {
	return ExplanationsAt(explanations, time.Time{})
}

// ExplanationLine is like Explanations, but joins the lines into one.
func ExplanationLine(explanations []api.Explanation) string {
	text := strings.Join(Explanations(explanations), " ")
	return strings.Join(strings.Fields(text), " ")
}

// ExplanationsAt is like Explanations, but shows times relative to now.
func ExplanationsAt(explanations []api.Explanation, now time.Time) []string {
	var lines []string
	for i := range explanations {
		for _, line := range wording.Explanation(&explanations[i], now) {
			lines = append(lines, cli.Printable(line))
		}
	}
	return lines
}

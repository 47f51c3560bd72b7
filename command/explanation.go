package command

import (
	"strings"
	"time"

	"cube/api"
	"cube/api/wording"
)

// explainAll formats the reasons for placement failures, one per line.
func explainAll(explanations []api.Explanation) []string { return explainAt(explanations, time.Time{}) }

func explainInOneLine(explanations []api.Explanation) string {
	return strings.Join(strings.Fields(strings.Join(explainAll(explanations), " ")), " ")
}

// explainAt is like explainAll, but shows times relative to now.
func explainAt(explanations []api.Explanation, now time.Time) []string {
	var lines []string
	for i := range explanations {
		for _, line := range wording.Explanation(&explanations[i], now) {
			lines = append(lines, printable(line))
		}
	}
	return lines
}

// Package resticversion says which versions of restic Cube works with. Unlike package restic, it builds on every
// system, so the CLI can use it.
package resticversion

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"cube/api"
	"cube/api/wording"
)

// Min is the oldest version that Cube works with.
const Min = api.MinResticVersion

var versionLine = regexp.MustCompile(`(?m)^restic v?(\d+)\.(\d+)\.(\d+)`)

// Check takes the output of 'restic version'. It returns an error with the way on if the version is older than Min, or
// if the output has none.
func Check(output string) error {
	if parse(output) == nil {
		return fmt.Errorf("'restic version' printed no version: %.80q. Install restic %s or later", output, Min)
	}
	if version := Outdated(output); version != "" {
		return fmt.Errorf("%s. %s", wording.OldRestic(version), wording.OldResticAdvice)
	}
	return nil
}

// Outdated returns the version in the output of 'restic version' if it is older than Min, and "" otherwise.
func Outdated(output string) string {
	found := parse(output)
	if found == nil || slices.Compare(found, parse("restic "+Min)) >= 0 {
		return ""
	}
	return fmt.Sprintf("%d.%d.%d", found[0], found[1], found[2])
}

// parse returns the three numbers of the version, or nil.
func parse(output string) (numbers []int) {
	match := versionLine.FindStringSubmatch(output)
	if match == nil {
		return nil
	}
	for _, digits := range match[1:] {
		n, err := strconv.Atoi(digits)
		if err != nil {
			return nil
		}
		numbers = append(numbers, n)
	}
	return numbers
}

// Package resticversion says which versions of restic Cube works with. Unlike package restic, it builds on every
// system, so the CLI can use it.
package resticversion

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
)

// Min is the oldest version that Cube works with. From this version on, restic creates repositories in format 2, which
// older ones can't open. All machines of a cluster share those repositories.
const Min = "0.14.0"

// Advice says how to replace a restic that is too old. It is a sentence without its period.
const Advice = "Download a newer one from https://github.com/restic/restic/releases, and install it as /usr/local/bin/restic"

// ErrTooOld is wrapped by the error of Check for a version before Min.
var ErrTooOld = errors.New("too old")

var versionLine = regexp.MustCompile(`(?m)^restic v?(\d+)\.(\d+)\.(\d+)`)

// Check takes the output of 'restic version'. It returns an error with the way on if the version is older than Min, or
// if the output has none.
func Check(output string) error {
	found := parse(output)
	if found == nil {
		return fmt.Errorf("'restic version' printed no version: %.80q. Install restic %s or later", output, Min)
	}
	if slices.Compare(found, parse("restic "+Min)) < 0 {
		return fmt.Errorf("restic %d.%d.%d is %w: backups need %s or later. %s", found[0], found[1], found[2],
			ErrTooOld, Min, Advice)
	}
	return nil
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

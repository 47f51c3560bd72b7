package e2e

import "flag"

var fullSize = flag.Bool("full", false, "run the long tests at full size; see 'make test-long'")

// edition chooses between the short and full sizes for a long-running test.
func edition[T any](short, full T) T {
	if *fullSize {
		return full
	}
	return short
}

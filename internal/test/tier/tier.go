// Package tier lets a test say how much of it runs in each of the three tiers:
//
//   - 'make test' passes -short, and reuses the results in Go's test cache;
//   - .ci/run also runs what -short leaves out;
//   - 'make test-long' builds with the tag "long", which also brings in Search.
package tier

import "testing"

// Slow leaves a test out of 'make test'. It still runs in .ci/run. This is the only way for a test to skip itself.
//
// Call Slow in the test function itself. That is where 'make test-slow' looks for it.
func Slow(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("too slow for -short")
	}
}

// Size chooses between a test's usual size and the one for the tag "long".
func Size[T any](usual, long T) T {
	if Long {
		return long
	}
	return usual
}

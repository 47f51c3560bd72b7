//go:build long

package tier

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"testing"
)

var (
	seedCount = flag.Uint64("seeds", 0, "the number of seeds that each search tries; each has its own default")
	firstSeed = flag.Uint64("seed", 0, "the first seed of each search; the default is random")
)

// Search calls try in a subtest for each of count seeds, which are new in each run. A subtest that fails logs the
// command that repeats it.
//
// A search may fail because of any earlier change, so it only exists with the tag "long". Save what it finds as a story
// without that tag.
//
// Call Search in the test function itself. That is where 'make test-long' looks for it.
func Search(t *testing.T, count uint64, try func(t *testing.T, seed uint64)) {
	count = cmp.Or(*seedCount, count)
	if count == 0 {
		t.Fatal("a search needs at least one seed")
	}
	first := cmp.Or(*firstSeed, 1+rand.Uint64N(1e9))
	command := commandFor(t)
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			// A seed fixes neither IDs nor the order of goroutines, so a failure may take a few runs to repeat.
			t.Logf("to repeat: %s -count 5 -seeds 1 -seed %d", command, seed)
			try(t, seed)
		})
	}
}

func commandFor(t *testing.T) string {
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	command := "go test " + dir
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range build.Settings {
			if setting.Key == "-tags" {
				command += " -tags " + setting.Value
			}
		}
	}
	return command + " -run '^" + t.Name() + "$'"
}

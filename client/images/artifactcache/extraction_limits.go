package artifactcache

import "golang.org/x/sync/semaphore"

// extractionLimits keeps the memory for unpacking archives in proportion to the node's. A tiny archive can ask for all
// that one extraction may have.
type extractionLimits struct {
	turns      *semaphore.Weighted
	zstdWindow int64 // in bytes
	zipList    int64 // in bytes; package zip keeps the whole table of contents in memory
}

func newExtractionLimits(memory int64) extractionLimits {
	return extractionLimits{
		turns: semaphore.NewWeighted(1 + memory/(4<<30)), // one more extraction at once for every 4 GiB
		// Until the garbage collector has run, a window can cost three times its size. 'zstd -19' needs 8 MiB, and
		// 'zstd --long' 128 MiB.
		zstdWindow: min(memory/32, 128<<20),
		zipList:    min(memory/64, 32<<20), // 100,000 files need about 15 MiB
	}
}

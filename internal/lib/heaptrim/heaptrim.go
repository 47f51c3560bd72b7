// Package heaptrim returns an idle process's unused memory to the system.
//
// Go lets garbage pile up to at least 4 MiB times GOGC/100, and then keeps that memory for the next round. That is
// right under load. But Cube's processes are mostly idle, and would each hold several times what they need.
package heaptrim

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"cube/internal/lib/signal"
)

const (
	// interval bounds the cost: trimming a small heap takes a few milliseconds.
	interval = 5 * time.Second
	// A process that allocates more than busyBytes in an interval would need the memory again at once.
	busyBytes = 8 << 20
	// minGarbage is the least that is worth a collection.
	minGarbage = 512 << 10
	// maxScannable excludes the heaps that are expensive to collect. For those, GOGC is the right measure.
	maxScannable = 16 << 20
)

// Run trims the heap whenever that pays, until ctx is done. A process should only call it once.
func Run(ctx context.Context) {
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/scan/total:bytes"}}
	var previous, trimmed uint64
	for signal.Pause(ctx, interval) {
		metrics.Read(samples)
		allocated := samples[0].Value.Uint64()
		if worthTrimming(allocated-previous, allocated-trimmed, samples[1].Value.Uint64()) {
			debug.FreeOSMemory()
			trimmed = allocated
		}
		previous = allocated
	}
}

// worthTrimming reports whether a trim is worth its cost. recent and sinceTrim are the bytes allocated in the latest
// interval and since the latest trim. scannable is the number of bytes that a collection scans.
func worthTrimming(recent, sinceTrim, scannable uint64) bool {
	return recent <= busyBytes && scannable <= maxScannable && sinceTrim >= max(minGarbage, scannable/2)
}

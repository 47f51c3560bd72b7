package history

import (
	"math"
	"time"

	"cube/internal/protocol/rpc"
)

// Merge adds q's measurements to p.
func Merge(p *rpc.Point, q rpc.Point) {
	p.Samples += q.Samples
	p.CPU += q.CPU
	p.Memory += q.Memory
	p.Kills += q.Kills
	p.EdgeSeconds += q.EdgeSeconds
	p.CPUPeak = max(p.CPUPeak, q.CPUPeak)
	p.MemoryPeak = max(p.MemoryPeak, q.MemoryPeak)
	p.CPUReserved = max(p.CPUReserved, q.CPUReserved)
	p.MemoryLimit = max(p.MemoryLimit, q.MemoryLimit)
	if q.Traffic == nil {
		return
	}
	sum := *q.Traffic
	if p.Traffic != nil {
		sum.Errors += p.Traffic.Errors
		for i, n := range p.Traffic.Latency {
			sum.Latency[i] += n
		}
	}
	p.Traffic = &sum
}

const (
	// Buckets is the size of the latency histogram.
	Buckets = len(rpc.Traffic{}.Latency)
	// Bucket i ends at growth^i milliseconds, so the histogram reaches from one millisecond to almost five minutes.
	growth = 1.5
)

// Bucket returns the index in rpc.Traffic.Latency for a response that took d.
func Bucket(d time.Duration) (i int) {
	for end := float64(time.Millisecond); float64(d) > end && i < Buckets-1; end *= growth {
		i++
	}
	return i
}

// Requests returns the number of responses in t.
func Requests(t *rpc.Traffic) (sum float64) {
	for _, n := range t.Latency {
		sum += float64(n)
	}
	return sum
}

// Percentile estimates the milliseconds within which the given fraction of the responses began, or 0 without any.
func Percentile(t *rpc.Traffic, fraction float64) float32 {
	rank := fraction * Requests(t)
	for i, n := range t.Latency {
		if n > 0 && rank <= float64(n) {
			return float32(math.Pow(growth, float64(i-1)+rank/float64(n)))
		}
		rank -= float64(n)
	}
	return 0
}

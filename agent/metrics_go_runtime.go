package agent

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

func runtimeMetrics(p *prometheus) {
	p.gauge("go_goroutines", "Number of goroutines.", "", float64(runtime.NumGoroutine()))
	s := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/total:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/cpu/classes/gc/total:cpu-seconds"},
		{Name: "/cpu/classes/user:cpu-seconds"},
		{Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(s)
	p.gauge("go_heap_objects_bytes", "Heap memory used by objects, including garbage that has not been freed yet.", "",
		float64(s[0].Value.Uint64()))
	p.gauge("go_heap_live_bytes", "Live heap size as of the last garbage collection.", "",
		float64(s[5].Value.Uint64()))
	p.gauge("go_memory_total_bytes", "Memory mapped by the Go runtime.", "", float64(s[1].Value.Uint64()))
	p.counter("go_gc_cycles_total", "Number of garbage collections.", float64(s[2].Value.Uint64()))
	p.counter("go_gc_cpu_seconds_total", "CPU time spent on garbage collection. Updated after each collection.",
		s[3].Value.Float64())
	p.counter("go_user_cpu_seconds_total", "CPU time spent running Go code. Updated after each garbage collection.",
		s[4].Value.Float64())
	var stats debug.GCStats
	debug.ReadGCStats(&stats)
	p.counter("go_gc_pause_seconds_total", "Total time spent in garbage collection pauses.", stats.PauseTotal.Seconds())
}

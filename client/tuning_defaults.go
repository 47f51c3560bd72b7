package client

import "time"

// Tuning contains intervals and limits. Zero fields are replaced by their defaults.
type Tuning struct {
	// OrphanAfter is how long instances keep running when the servers have no record of them after a snapshot restore.
	// The default of 10 minutes gives operators time to restore a newer snapshot.
	OrphanAfter time.Duration
	// LoadInterval is how often the node reports its load when it has nothing else to report. It defaults to 10
	// seconds, which is enough because load is only used to rank nodes. If negative, the load is sent only along with
	// other reports.
	LoadInterval time.Duration
	// Starts is the maximum number of instances that each driver may start concurrently. The default is 64. A higher
	// limit would only make each instance take longer to start. See the gate type for how namespaces share this limit.
	Starts int
	// Fingerprint is how often healthy drivers are checked. The default is 30 seconds. Unhealthy drivers are checked
	// six times as often.
	Fingerprint time.Duration
	// ImageGC is how often the client asks a server whether its unused images are still needed. The default is 5
	// minutes, so 5,000 nodes send at most 17 queries per second.
	ImageGC time.Duration
}

func (t Tuning) withDefaults() Tuning {
	if t.OrphanAfter == 0 {
		t.OrphanAfter = defaultOrphanAfter
	}
	if t.LoadInterval == 0 {
		t.LoadInterval = 10 * time.Second
	}
	if t.Starts <= 0 {
		t.Starts = 64
	}
	if t.Fingerprint <= 0 {
		t.Fingerprint = 30 * time.Second
	}
	if t.ImageGC <= 0 {
		t.ImageGC = 5 * time.Minute
	}
	return t
}

package client

import (
	"sync/atomic"
	"time"

	"cube/api"
	"cube/client/driver"
)

// progressInterval throttles progress updates while an instance is starting, because each update is a Raft write.
const progressInterval = time.Second

// progress returns the callback through which a driver reports startup progress. Updates that arrive within
// progressInterval of the previous one are dropped.
func (r *runner) progress(ref instanceRef) driver.Progress {
	var last atomic.Int64 // Unix nanoseconds
	return func(message string) {
		now, before := time.Now().UnixNano(), last.Load()
		if now-before < int64(progressInterval) || !last.CompareAndSwap(before, now) {
			return
		}
		r.post(func() {
			if a := r.find(ref); a != nil && (a.busy == opStart || a.data == dataFetching) {
				r.send(ref, evProgress{Message: textReason(api.ReasonProgress, message)})
			}
		})
	}
}

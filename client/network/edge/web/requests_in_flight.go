package web

import "cube/client/network/edge/table"

// startCounting counts the request toward its service's load, for autoscaling. Time spent waiting for an instance is
// excluded. Otherwise, a service whose instances keep crashing would be scaled to its maximum.
func (x *exchange) startCounting(b *table.Backend) {
	x.counted = b
	b.BeginRequest()
}

// stopCounting undoes startCounting. It does nothing if the request isn't being counted.
func (x *exchange) stopCounting() {
	if x.counted != nil {
		x.counted.EndRequest()
		x.counted = nil
	}
}

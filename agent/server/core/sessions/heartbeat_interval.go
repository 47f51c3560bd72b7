package sessions

import "time"

// pingsPerSecond caps the total ping rate across a server's idle sessions, keeping the cost under 1% of a core. Nodes
// that gossip reports as failed are pinged immediately.
const pingsPerSecond = 200

// PingInterval returns how long a session can be idle before it is pinged. The interval grows with the number of
// sessions.
func (r *Registry) PingInterval() time.Duration {
	return time.Duration(r.Len()) * time.Second / pingsPerSecond
}

// loadsPerSecond limits the rate of load-only reports. Load data isn't urgent, since it is only used for display and
// for ranking nodes.
const loadsPerSecond = 100

// LoadInterval returns how often each node should report its load. The interval grows with the number of sessions.
func (r *Registry) LoadInterval() time.Duration { return loadInterval(r.Len()) }

func loadInterval(sessions int) time.Duration {
	return time.Duration(sessions) * time.Second / loadsPerSecond
}

package sessions

import (
	"net/http"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// Link is a server's connection to a node. The registry never calls it with its lock held, because a session calls the
// registry too.
type Link interface {
	Transport() http.RoundTripper
	// Probe pings the node in the background and closes the session if there is no response.
	Probe()
	Close() error
}

// Registry tracks the node sessions on a single server. It is safe for concurrent use.
type Registry struct {
	changed signal.Broadcast // notified when a session is added or removed

	mu           sync.Mutex
	links        map[nodeIncarnation]*entry
	incarnations map[string][]nodeIncarnation // keys in the links map, grouped by node ID
	sessions     map[nodeIncarnation]bool     // changes since the last report: true if connected, false if disconnected
	loads        map[nodeIncarnation]bool     // sessions with unreported load data
	balance      rpc.SessionAnswer            // the leader's latest response
}

// nodeIncarnation identifies one run of a node's agent. Two incarnations can overlap briefly during a restart, or
// indefinitely if the data directory was copied.
type nodeIncarnation struct {
	node        string
	incarnation uint64
}

type entry struct {
	link Link
	load *api.NodeLoad
	edge rpc.EdgeVersions

	nextLoad        time.Time // when a load is worth passing on to the leader again
	nextAssignments time.Time // see DelayAssignments
}

// NewRegistry returns an empty registry.
func NewRegistry() *Registry {
	return &Registry{links: make(map[nodeIncarnation]*entry), incarnations: make(map[string][]nodeIncarnation),
		sessions: make(map[nodeIncarnation]bool), loads: make(map[nodeIncarnation]bool)}
}

// Add registers a session, closing any existing session for the same incarnation. Call the returned function to
// unregister the new session.
func (r *Registry) Add(node string, incarnation uint64, link Link) (remove func()) {
	key := nodeIncarnation{node, incarnation}
	e := &entry{link: link}
	r.mu.Lock()
	previous := r.links[key]
	r.links[key] = e
	if previous == nil {
		r.incarnations[node] = append(r.incarnations[node], key)
	}
	r.sessions[key] = true
	r.mu.Unlock()
	r.changed.Notify()
	if previous != nil {
		previous.link.Close()
	}
	return func() {
		r.mu.Lock()
		mine := r.links[key] == e
		if mine {
			delete(r.links, key)
			delete(r.loads, key)
			r.incarnations[node] = slices.DeleteFunc(r.incarnations[node],
				func(l nodeIncarnation) bool { return l == key })
			if len(r.incarnations[node]) == 0 {
				delete(r.incarnations, node)
			}
			r.sessions[key] = false
		}
		r.mu.Unlock()
		if mine {
			r.changed.Notify()
		}
	}
}

// Transport returns the transport for the given node incarnation if it has a session with this server.
func (r *Registry) Transport(node string, incarnation uint64) (http.RoundTripper, bool) {
	r.mu.Lock()
	e := r.links[nodeIncarnation{node, incarnation}]
	r.mu.Unlock()
	if e == nil {
		return nil, false
	}
	return e.link.Transport(), true
}

// SetLoad records the given node's load.
func (r *Registry) SetLoad(node string, incarnation uint64, load *api.NodeLoad) {
	if load == nil {
		return
	}
	key := nodeIncarnation{node, incarnation}
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.links[key]; e != nil {
		e.load = load
		r.loads[key] = true
	}
}

// DelayAssignments notes that a session should get no more assignments before the given time.
func (r *Registry) DelayAssignments(node string, incarnation uint64, until time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.links[nodeIncarnation{node, incarnation}]; e != nil {
		e.nextAssignments = until
	}
}

// NextAssignments returns the time from the latest DelayAssignments, or zero.
func (r *Registry) NextAssignments(node string, incarnation uint64) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.links[nodeIncarnation{node, incarnation}]; e != nil {
		return e.nextAssignments
	}
	return time.Time{}
}

// Probe pings all of a node's sessions.
func (r *Registry) Probe(node string) {
	var links []Link
	r.mu.Lock()
	for _, key := range r.incarnations[node] {
		links = append(links, r.links[key].link)
	}
	r.mu.Unlock()
	for _, l := range links {
		l.Probe()
	}
}

// Len returns the number of sessions.
func (r *Registry) Len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.links)
}

// take returns the changes since the last call. If a full report is requested, it returns all sessions instead.
func (r *Registry) take(full bool) (up, down []rpc.NodeSession) {
	r.mu.Lock()
	defer r.mu.Unlock()
	session := func(l nodeIncarnation) rpc.NodeSession {
		s := rpc.NodeSession{Node: l.node, Incarnation: l.incarnation}
		if e := r.links[l]; e != nil {
			s.Load = e.load
			s.Edge = e.edge
		}
		return s
	}
	if full {
		clear(r.loads)
		for l := range r.links {
			up = append(up, session(l))
		}
	} else {
		for l, connected := range r.sessions {
			if connected {
				up = append(up, session(l))
				delete(r.loads, l)
			} else {
				down = append(down, session(l))
			}
		}
		for _, l := range r.takeDueLoads() {
			up = append(up, session(l))
		}
	}
	clear(r.sessions)
	return up, down
}

// takeDueLoads returns the sessions whose new load is due. Every poll and report has one, but the leader only needs
// one in each LoadInterval. The caller must hold r.mu.
func (r *Registry) takeDueLoads() (due []nodeIncarnation) {
	now := time.Now()
	for key := range r.loads {
		if e := r.links[key]; !now.Before(e.nextLoad) {
			e.nextLoad = now.Add(loadInterval(len(r.links)) - reportInterval)
			due = append(due, key)
			delete(r.loads, key)
		}
	}
	return due
}

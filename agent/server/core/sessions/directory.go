package sessions

import (
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// ServerTimeout is how long a server can go without reporting before the status of its sessions is considered unknown.
// It leaves enough time to reconnect to the leader and make two attempts to report.
const ServerTimeout = 10 * time.Second

// InitialReportTimeout is how long a new leader waits for the other servers to report their sessions. This normally
// takes one round trip.
const InitialReportTimeout = 3 * time.Second

// Directory is the leader's view of all node sessions, built from the servers' reports. It is recreated after every
// election.
type Directory struct {
	Changed signal.Broadcast // notified when sessions change or a server begins to report
	leader  string           // ID of this server
	start   time.Time        // when this server became the leader

	mu       sync.Mutex
	servers  map[string]*serverReports
	nodes    map[string]*nodeContact
	sessions int                     // total number of sessions
	loads    map[string]api.NodeLoad // cached result of Loads, computed at loadsAt
	loadsAt  time.Time

	changes    uint64   // how often Changed has been notified
	absent     []string // the latest result of Absent
	absentAsOf absenceBasis
}

// serverReports tracks the most recent report from a server.
type serverReports struct {
	boot, seq  uint64
	lastReport time.Time
}

type nodeContact struct {
	// A node usually has one session. It can have more while it is reconnecting, or if two machines use the same ID.
	sessions []heldSession
	load     *api.NodeLoad
	lostAt   time.Time // when the latest session ended; zero if none has ended
	observed bool      // a live server reported the disconnect
}

type heldSession struct {
	server      string
	incarnation uint64
	edge        rpc.EdgeVersions
}

// Contact is the connection status of a node.
type Contact struct {
	Connected bool
	Since     time.Time // when the node disconnected; zero while connected
	Observed  bool      // a live server reported the disconnect
	LastSeen  time.Time // last contact; zero if there has been none since the election
	Server    string    // server that the node is connected to
}

// NewDirectory returns an empty directory for a newly elected leader.
func NewDirectory(leader string, now time.Time) *Directory {
	return &Directory{leader: leader, start: now, servers: make(map[string]*serverReports),
		nodes: make(map[string]*nodeContact)}
}

// Report processes a server's report.
func (d *Directory) Report(r *rpc.SessionReport, now time.Time) *rpc.SessionAnswer {
	d.mu.Lock()
	s := d.servers[r.Server]
	known := s != nil && s.boot == r.Boot
	inSequence := known && r.Seq == s.seq+1
	if !r.Full && !inSequence {
		d.mu.Unlock()
		return &rpc.SessionAnswer{Full: true}
	}
	changed := s == nil || now.Sub(s.lastReport) >= ServerTimeout || len(r.Down) > 0
	if s == nil {
		s = new(serverReports)
		d.servers[r.Server] = s
	}
	if r.Full {
		// A server that has restarted can't know what happened to its old sessions. Remove them, but don't record the
		// disconnects as confirmed by that server.
		changed = d.replace(r, known, now) || changed
	}
	*s = serverReports{boot: r.Boot, seq: r.Seq, lastReport: now}
	for _, n := range r.Up {
		changed = d.markConnected(r.Server, n) || changed
	}
	for _, n := range r.Down {
		d.down(r.Server, n.Node, n.Incarnation, true, now)
	}
	if changed {
		d.changes++
	}
	share, offload := d.fairShare(now)
	resp := &rpc.SessionAnswer{Share: share, None: offload && r.Server == d.leader, AvoidLeader: offload}
	d.mu.Unlock()
	if changed {
		d.Changed.Notify()
	}
	return resp
}

// AllReported reports whether the given servers have all reported their sessions or InitialReportTimeout has expired.
// Until then, the directory may be incomplete.
func (d *Directory) AllReported(servers []string, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range servers {
		if d.servers[id] == nil && now.Sub(d.start) < InitialReportTimeout {
			return false
		}
	}
	return true
}

// replace removes any of a server's sessions that are missing from its full report.
func (d *Directory) replace(r *rpc.SessionReport, observed bool, now time.Time) (changed bool) {
	type session struct {
		node        string
		incarnation uint64
	}
	named := make(map[session]bool, len(r.Up))
	for _, n := range r.Up {
		named[session{n.Node, n.Incarnation}] = true
	}
	var gone []session
	for id, c := range d.nodes {
		for _, h := range c.sessions {
			if h.server == r.Server && !named[session{id, h.incarnation}] {
				gone = append(gone, session{id, h.incarnation})
			}
		}
	}
	for _, g := range gone {
		d.down(r.Server, g.node, g.incarnation, observed, now)
	}
	return len(gone) > 0
}

func (d *Directory) markConnected(server string, n rpc.NodeSession) (changed bool) {
	c := d.nodes[n.Node]
	if c == nil {
		c = new(nodeContact)
		d.nodes[n.Node] = c
	}
	if n.Load != nil {
		c.load = n.Load
	}
	held := heldSession{server, n.Incarnation, n.Edge}
	for i, h := range c.sessions {
		if h.server == server && h.incarnation == n.Incarnation {
			c.sessions[i] = held
			return false
		}
	}
	c.sessions = append(c.sessions, held)
	d.sessions++
	return true
}

func (d *Directory) down(server, node string, incarnation uint64, observed bool, now time.Time) {
	c := d.nodes[node]
	if c == nil {
		return
	}
	for i, h := range c.sessions {
		if h.server == server && h.incarnation == incarnation {
			c.sessions = append(c.sessions[:i], c.sessions[i+1:]...)
			d.sessions--
			c.lostAt, c.observed = now, observed
			return
		}
	}
}

// Contact returns the current connection status of a node.
func (d *Directory) Contact(node string, now time.Time) Contact {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.contact(node, now)
}

func (d *Directory) contact(node string, now time.Time) Contact {
	c := d.nodes[node]
	if c == nil {
		return Contact{Since: d.start}
	}
	out := Contact{Since: c.lostAt, Observed: c.observed, LastSeen: c.lostAt}
	for _, h := range c.sessions {
		lastReport := d.servers[h.server].lastReport
		if lastReport.After(out.LastSeen) {
			out.LastSeen = lastReport
		}
		switch {
		case now.Sub(lastReport) < ServerTimeout:
			out.Connected, out.Server = true, h.server
		case lastReport.After(out.Since):
			// The server has stopped reporting, so the node's status has been unknown since the last report.
			out.Since, out.Observed = lastReport, false
		}
	}
	if out.Connected {
		out.Since, out.Observed = time.Time{}, false
	}
	return out
}

// Reporting reports whether the server has sent a report within the last ServerTimeout.
func (d *Directory) Reporting(server string, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.servers[server]
	return s != nil && now.Sub(s.lastReport) < ServerTimeout
}

// ServerOf returns the server that the given node incarnation is connected to, or "" if there is none.
func (d *Directory) ServerOf(node string, incarnation uint64, now time.Time) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := d.nodes[node]
	if c == nil {
		return ""
	}
	for _, h := range c.sessions {
		if h.incarnation == incarnation && now.Sub(d.servers[h.server].lastReport) < ServerTimeout {
			return h.server
		}
	}
	return ""
}

// SetLoad records the given node's load.
func (d *Directory) SetLoad(node string, load *api.NodeLoad) {
	if load == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if c := d.nodes[node]; c != nil {
		c.load = load
	}
}

// Load returns the node's most recently reported load, or nil if there is none.
func (d *Directory) Load(node string) *api.NodeLoad {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c := d.nodes[node]; c != nil {
		return c.load
	}
	return nil
}

// loadCacheTTL is how long the result of Loads is cached. Every plan needs the node loads, but only for ranking, so
// slightly stale values are fine.
const loadCacheTTL = time.Second

// Loads returns the load on every node. The result is cached for up to loadCacheTTL and must not be modified.
func (d *Directory) Loads(now time.Time) map[string]api.NodeLoad {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.loads != nil && now.Sub(d.loadsAt) < loadCacheTTL {
		return d.loads
	}
	d.loads, d.loadsAt = make(map[string]api.NodeLoad, len(d.nodes)), now
	for id, c := range d.nodes {
		if c.load != nil {
			d.loads[id] = *c.load
		}
	}
	return d.loads
}

// Sessions returns the total number of sessions across all servers.
func (d *Directory) Sessions() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sessions
}

// NextTimeout returns the earliest time at which a server will time out unless it reports again, or zero if no servers
// are reporting.
func (d *Directory) NextTimeout(now time.Time) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	var next time.Time
	for _, s := range d.servers {
		at := s.lastReport.Add(ServerTimeout)
		if !at.After(now) {
			continue
		}
		if next.IsZero() || at.Before(next) {
			next = at
		}
	}
	return next
}

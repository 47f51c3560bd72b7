package gossip

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"cube/api"
)

// Retention periods for members that have failed or left. Failed members stay listed because they may recover and are
// of interest to users. Departed members are kept only long enough for their departure to propagate.
const (
	failedRetention = 24 * time.Hour
	leftRetention   = 10 * time.Minute
)

// memberTable holds the latest state of each member and a queue of members with undelivered changes. Its methods never
// block or call into other packages, so they are safe to call with memberlist's locks held.
type memberTable struct {
	mu    sync.Mutex
	known map[string]*entry // by memberlist name
	queue []string          // members with undelivered changes, oldest change first
	wake  chan struct{}     // signaled when the queue becomes non-empty; has a buffer of one
}

type entry struct {
	member      api.Member
	incarnation uint64
	leaving     bool      // this incarnation has sent a leave message
	since       time.Time // time of the latest status change
	queued      bool
}

func newMemberTable() *memberTable {
	return &memberTable{known: map[string]*entry{}, wake: make(chan struct{}, 1)}
}

// markAlive records the metadata of a live member.
func (t *memberTable) markAlive(m api.Member, incarnation uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	name := memberName(m)
	e, ok := t.known[name]
	if !ok {
		e = &entry{}
		t.known[name] = e
	}
	if e.incarnation != incarnation {
		e.incarnation, e.leaving = incarnation, false
	}
	t.set(name, e, m)
}

// markLeaving records that a member is leaving gracefully. It may be called before or after markGone, and returns false
// if the message is a duplicate or out of date.
func (t *memberTable) markLeaving(name string, incarnation uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e, ok := t.known[name]
	if !ok {
		return false
	}
	if e.incarnation != incarnation || e.leaving {
		return false
	}
	e.leaving = true
	if m := e.member; m.Status == api.MemberFailed {
		m.Status = api.MemberLeft
		t.set(name, e, m)
	}
	return true
}

// countAlive returns the number of live members.
func (t *memberTable) countAlive() (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.known {
		if e.member.Status == api.MemberAlive {
			n++
		}
	}
	return n
}

// markGone records that the named member has stopped responding.
func (t *memberTable) markGone(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e, ok := t.known[name]
	if !ok {
		return
	}
	m := e.member
	m.Status = api.MemberFailed
	if e.leaving {
		m.Status = api.MemberLeft
	}
	t.set(name, e, m)
}

func (t *memberTable) set(name string, e *entry, m api.Member) {
	if e.member == m {
		return
	}
	if e.member.Status != m.Status {
		e.since = time.Now()
	}
	e.member = m
	if e.queued {
		return
	}
	e.queued = true
	t.queue = append(t.queue, name)
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// next returns the member with the oldest undelivered change.
func (t *memberTable) next() (api.Member, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.queue) > 0 {
		name := t.queue[0]
		t.queue = t.queue[1:]
		if e, ok := t.known[name]; ok {
			e.queued = false
			return e.member, true
		}
	}
	t.queue = nil
	return api.Member{}, false
}

// members returns all members except those that belong to another cluster.
func (t *memberTable) members(cluster string) []api.Member {
	t.mu.Lock()
	out := make([]api.Member, 0, len(t.known))
	for _, e := range t.known {
		if !otherCluster(cluster, e.member.ClusterID) {
			out = append(out, e.member)
		}
	}
	t.mu.Unlock()
	slices.SortFunc(out, func(a, b api.Member) int {
		return cmp.Or(
			-cmp.Compare(a.Role, b.Role), // servers before clients
			cmp.Compare(a.Name, b.Name),
			cmp.Compare(a.ID, b.ID),
		)
	})
	return out
}

// servers returns the live servers. It serves unauthenticated requests, so it avoids copying and sorting all members.
func (t *memberTable) servers(cluster string) (live []api.Member) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.known {
		m := &e.member
		if !isLiveServer(m) {
			continue
		}
		if m.RPCAddr != "" && !otherCluster(cluster, m.ClusterID) {
			live = append(live, *m)
		}
	}
	return live
}

// externalAddress returns what the named member announces, or "".
func (t *memberTable) externalAddress(name string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.known[name]; e != nil {
		return e.member.ExternalAddress
	}
	return ""
}

func isLiveServer(m *api.Member) bool { return m.Role == api.RoleServer && m.Status == api.MemberAlive }

// reap deletes failed and departed members whose retention period has expired.
func (t *memberTable) reap(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, e := range t.known {
		age := now.Sub(e.since)
		leftLongAgo := e.member.Status == api.MemberLeft && age > leftRetention
		failedLongAgo := e.member.Status == api.MemberFailed && age > failedRetention
		if leftLongAgo || failedLongAgo {
			delete(t.known, name)
		}
	}
}

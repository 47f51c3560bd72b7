package refusal

import (
	"maps"
	"net/netip"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/internal/model"
)

const (
	// nextQueryWait is how long a resolver may take to try its next search domain.
	nextQueryWait = time.Second
	// queryMemory is longer than two queries can take.
	queryMemory = 10 * time.Second
	maxQueries  = 64 // remembered for each container
)

// Lookups picks the names that a program really failed to resolve from the DNS queries of containers. Most failed
// queries are only steps through the search list:
//
//   - A resolver tries a single word by itself after all search domains, so only that query counts.
//   - It tries every other name in both the job's and the namespace's domain. A name in api.Zone counts unless it is
//     one of such a pair.
//
// Lookups is safe for concurrent use.
type Lookups struct {
	Counter *Counter
	Caller  func(netip.Addr) (api.SlotName, bool)
	NamesOf func(netip.Addr) string // the job whose search list a container has

	mu      sync.Mutex
	clients map[netip.Addr]*queries // limited by the size of the bridge
}

// queries holds a container's recent queries, by their names relative to api.Zone.
type queries struct {
	asked      map[string]time.Time
	failures   map[string]uint64 // not judged yet
	overflowed time.Time         // when a query didn't fit, so that pairs can't be recognized
}

// Asked notes the start of a query. The name is in lower case and has no final dot.
func (l *Lookups) Asked(client netip.Addr, name string) {
	name, inZone := strings.CutSuffix(name, "."+api.Zone)
	if _, known := l.Caller(client); !inZone || !known {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.queriesOf(client)
	now := time.Now()
	if len(q.asked) >= maxQueries {
		maps.DeleteFunc(q.asked, func(_ string, at time.Time) bool { return now.Sub(at) > queryMemory })
	}
	if len(q.asked) >= maxQueries {
		clear(q.asked)
		q.overflowed = now
	}
	q.asked[name] = now
}

func (l *Lookups) queriesOf(client netip.Addr) *queries {
	if l.clients == nil {
		l.clients = map[netip.Addr]*queries{}
	}
	if l.clients[client] == nil {
		l.clients[client] = &queries{asked: map[string]time.Time{}, failures: map[string]uint64{}}
	}
	return l.clients[client]
}

// Failed notes that a query has found no such name.
func (l *Lookups) Failed(client netip.Addr, name string) {
	caller, known := l.Caller(client)
	if !known {
		return
	}
	name, inZone := strings.CutSuffix(name, "."+api.Zone)
	switch {
	case inZone:
		l.mu.Lock()
		defer l.mu.Unlock()
		if q := l.queriesOf(client); len(q.failures) < maxQueries {
			q.failures[name]++
			if q.failures[name] == 1 {
				namesOf := l.NamesOf(client)
				time.AfterFunc(nextQueryWait, func() { l.countUnlessSearchStep(q, caller, namesOf, name) })
			}
		}
	case !strings.Contains(name, ".") && name != "localhost":
		l.Counter.Add(caller, model.RefusedTarget{Kind: api.UnresolvedWord, Name: name}, 1)
	}
}

func (l *Lookups) countUnlessSearchStep(q *queries, caller api.SlotName, namesOf, name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := q.failures[name]
	delete(q.failures, name)
	paired := func(suffix, other string) bool {
		stem, ok := strings.CutSuffix(name, suffix)
		return ok && time.Since(q.asked[stem+other]) <= queryMemory
	}
	job := "." + api.JobDomain(namesOf)
	namespace := strings.TrimPrefix(job, "."+api.ShortName(namesOf))
	if paired(job, namespace) || paired(namespace, job) {
		return // The query was only a step through the search list.
	}
	if time.Since(q.overflowed) > queryMemory {
		l.Counter.Add(caller, model.RefusedTarget{Kind: api.UnresolvedName, Name: name}, n)
	}
}

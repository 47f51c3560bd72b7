// Package pathstats counts a job's responses by path, in bounded memory.
package pathstats

import (
	"math"
	"strings"
	"sync"
	"time"

	"cube/api/brief"
	"cube/internal/protocol/history"
	"cube/internal/protocol/rpc"
)

const (
	// period is how long counts are added up. The previous period's are kept too.
	period = 30 * time.Minute
	// MaxPaths is the most that a Table may hold for each period. Each takes up to 400 bytes.
	MaxPaths     = rpc.MaxPaths / 2
	maxPathBytes = 120
	// evictionSample is how many random paths are compared to choose the one to evict.
	evictionSample = 8
)

// Table is safe for concurrent use. Call Resize first.
type Table struct {
	mu                sync.Mutex
	limit             int
	began             time.Time // of the current period
	current, previous counts
}

type counts struct {
	paths map[rpc.PathKey]*entry
	full  bool
}

type entry struct {
	rpc.Traffic
	weight time.Duration // the time that visitors have waited, with a second more for each error
}

// Resize sets the number of paths for each period.
func (t *Table) Resize(limit int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.limit = max(1, min(limit, MaxPaths))
	t.current.shrink(t.limit)
	t.previous.shrink(t.limit)
}

// Add counts a response. The path must not include the query.
func (t *Table) Add(now time.Time, key rpc.PathKey, took time.Duration, failed bool) {
	key.Method = brief.Text(key.Method, 16)
	key.Path = generalize(key.Path)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.advance(now)
	e := t.current.paths[key]
	if e == nil {
		t.current.shrink(t.limit - 1)
		e = &entry{}
		key.Method = strings.Clone(key.Method) // A substring would keep the whole request line in memory.
		t.current.paths[key] = e
	}
	e.Latency[history.Bucket(took)]++
	e.weight += took
	if failed {
		e.Errors++
		e.weight += time.Second
	}
}

// Read returns the counts of both periods.
func (t *Table) Read(now time.Time) rpc.Paths {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.advance(now)
	all := rpc.Paths{Full: t.current.full || t.previous.full}
	for _, c := range []counts{t.previous, t.current} {
		for key, e := range c.paths {
			all.Counted = append(all.Counted, rpc.PathTraffic{PathKey: key, Traffic: e.Traffic})
		}
	}
	return all
}

func (t *Table) advance(now time.Time) {
	age := now.Sub(t.began)
	switch {
	case age < period:
		return
	case age < 2*period:
		t.previous = t.current
		t.began = t.began.Add(period)
	default:
		t.previous = counts{}
		t.began = now
	}
	t.current = counts{paths: map[rpc.PathKey]*entry{}}
}

// shrink drops paths that are rare, quick and working, so that a crawler doesn't push out those that matter.
func (c *counts) shrink(limit int) {
	for len(c.paths) > max(limit, 0) {
		var lightest rpc.PathKey
		least, seen := time.Duration(math.MaxInt64), 0
		for key, e := range c.paths {
			if e.weight <= least {
				lightest, least = key, e.weight
			}
			seen++
			if seen == evictionSample {
				break
			}
		}
		delete(c.paths, lightest)
		c.full = true
	}
}

// generalize returns a short copy of the path in which /orders/17 and /orders/18 are the same.
func generalize(path string) string {
	out := make([]byte, 0, 2*maxPathBytes)
	for segment := range strings.SplitSeq(strings.TrimPrefix(path, "/"), "/") {
		segment, _, _ = strings.Cut(segment, ";") // Java puts session IDs there.
		if isID(segment) {
			segment = ":id"
		}
		if len(out)+len(segment) > maxPathBytes {
			return string(out) + "/..."
		}
		out = append(append(out, '/'), segment...)
	}
	return string(out)
}

// isID guesses whether a segment is a number, a token or an email address, and not a word such as v2 or oauth2.
func isID(segment string) bool {
	if len(segment) >= 32 || strings.ContainsAny(segment, "@=?") {
		return true
	}
	var digits, capitals int
	for _, c := range []byte(segment) {
		if '0' <= c && c <= '9' {
			digits++
		} else if 'A' <= c && c <= 'Z' {
			capitals++
		}
	}
	isNumber := digits > 0 && digits == len(segment)
	looksRandom := len(segment) >= 12 && 3*(digits+capitals) >= len(segment) // at least a third are digits or capitals
	return digits >= 3 || isNumber || looksRandom
}

// Package history keeps a node's measurements for the charts: the last hour in fine steps, and the last day in coarse
// ones. Each node has its own in a File, and the servers of a small cluster have a copy in a Store.
package history

import (
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/internal/protocol/rpc"
)

// Interval is how often nodes measure, and the finest step.
const Interval = 10 * time.Second

// tier is a resolution. Both have about as many points as a chart can show.
type tier struct{ step, length time.Duration }

var tiers = [...]tier{{Interval, time.Hour}, {4 * time.Minute, api.MaxChartRange}}

func tierFor(last time.Duration) int {
	if last <= tiers[0].length {
		return 0
	}
	return 1
}

// Step returns the seconds between the points that Store.Read returns for a range.
func Step(last time.Duration) int64 { return seconds(tiers[tierFor(last)].step) }

func seconds(d time.Duration) int64 { return int64(d / time.Second) }

// maxKeyBytes is enough for any service name with a host and a sensible path.
const maxKeyBytes = 1024

// points holds a series at each resolution.
type points [len(tiers)][]rpc.Point

// Store holds series in memory. A full one takes about 50 KB, or 150 KB for a route that is always busy. The zero value
// is ready to use, and its methods are safe for concurrent use.
type Store struct {
	mu        sync.Mutex
	series    map[rpc.SeriesKey]*points
	refusedAt int64 // when the limit last kept a series from being recorded
}

// Add records the points that are newer than the last one of their series, and forgets what is too old at the given
// time. It keeps at most limit series, apart from the machine's own.
func (s *Store) Add(now int64, batch []rpc.Series, limit int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.series == nil {
		s.series = map[rpc.SeriesKey]*points{}
	}
	s.expire(now)
	for _, in := range batch {
		if s.series[in.SeriesKey] == nil {
			if len(in.Service)+len(in.Part)+len(in.Route) > maxKeyBytes {
				continue
			}
			if len(s.series) >= limit && in.SeriesKey != (rpc.SeriesKey{}) {
				s.refusedAt = now
				continue
			}
			s.series[in.SeriesKey] = &points{}
		}
		for _, p := range in.Points {
			if p.At <= now && p.At > now-seconds(tiers[0].length) {
				s.series[in.SeriesKey].add(p)
			}
		}
	}
}

func (all *points) add(p rpc.Point) {
	if fine := all[0]; len(fine) > 0 && p.At <= fine[len(fine)-1].At {
		return
	}
	for i, t := range tiers {
		at := p.At - p.At%seconds(t.step)
		if n := len(all[i]); n == 0 || all[i][n-1].At < at {
			all[i] = append(all[i], rpc.Point{At: at})
		}
		Merge(&all[i][len(all[i])-1], p)
	}
}

// expire drops the points that are too old. It also drops points from the future, which remain after the clock is set
// back.
func (s *Store) expire(now int64) {
	for key, all := range s.series {
		for i, t := range tiers {
			first := search(all[i], now-seconds(t.length))
			end := search(all[i], now+1)
			all[i] = all[i][first:end]
		}
		if len(all[len(tiers)-1]) == 0 {
			delete(s.series, key)
		}
	}
}

// search returns the index of the first point that is not before the given time.
func search(list []rpc.Point, at int64) int {
	return sort.Search(len(list), func(i int) bool { return list[i].At >= at })
}

// Read returns a copy of the selected points.
func (s *Store) Read(now int64, q rpc.HistoryQuery) *rpc.History {
	s.mu.Lock()
	defer s.mu.Unlock()
	from := now - seconds(q.Last)
	h := &rpc.History{Now: now, Full: s.refusedAt > from}
	domain := api.JobDomain(q.Job)
	for key, all := range s.series {
		_, job, _ := strings.Cut(key.Service, ".")
		ofOtherJob := key.Service != "" && job != domain
		if ofOtherJob && !q.AllJobs {
			continue
		}
		list := all[tierFor(q.Last)]
		list = list[search(list, from):]
		if len(list) > 0 {
			h.Series = append(h.Series, rpc.Series{SeriesKey: key, Points: slices.Clone(list)})
		}
	}
	return h
}

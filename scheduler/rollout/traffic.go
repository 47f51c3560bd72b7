package rollout

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

const (
	// A version is worse if it has at least minExcess more failures than expected. These extra failures must be at
	// least minExcessShare of its requests, and their z-score must reach minScore. minScore is high because the test is
	// repeated every second.
	minExcess      = 6
	minExcessShare = 0.1
	minScore       = 3.5
	// A version passes after enoughRequests without a failure. A version that fails a quarter of its requests has a
	// chance of 0.3% to pass.
	enoughRequests = 20
	// firstRequests are enough to make a version suspect that fails most of its requests.
	firstRequests = 8

	// maxExtrapolation is the number of new requests that may be compared with one old request.
	maxExtrapolation = 4
	// minRecent is the minimum number of the old version's latest requests that make up the recent baseline.
	minRecent = 20
	// minNewPages is the number of unique pages that a visitor must request to get a baseline of its own.
	minNewPages = 10
	// brokenShare is the share of failures at which a URL counts as broken.
	brokenShare = 0.9

	// A site is busy if it gets busyRequests within busySpan.
	busyRequests = 10
	busySpan     = 15 * time.Second
)

// Comparison compares a new version's failures with those that the old version would have had for the same requests.
type Comparison struct {
	Requests, Failed int
	expected         float64
	basis            int // old requests that expected is derived from
}

// Worse reports whether the new version fails clearly more requests. It uses the two-proportion z-test.
func (c Comparison) Worse() bool {
	if !c.Suspect() || c.excess() < minExcess {
		return false
	}
	n, m := float64(c.Requests), float64(c.basis)
	pooled := (float64(c.Failed) + c.expected/n*m) / (n + m)
	return c.excess()/n >= minScore*math.Sqrt(pooled*(1-pooled)*(1/n+1/m))
}

// Suspect reports whether the new version looks worse so far, which may still be chance.
func (c Comparison) Suspect() bool { return c.excess() >= max(1.5, minExcessShare*float64(c.Requests)) }

// Enough reports whether the new version has had enough requests to be judged.
func (c Comparison) Enough() bool { return c.Requests >= enoughRequests }

// Tried reports whether the new version has had enough requests for a first impression.
func (c Comparison) Tried() bool { return c.Requests >= firstRequests }

// Reason describes a comparison that is Worse.
func (c Comparison) Reason(task string) api.Reason {
	return reason.MoreErrors.New(task, c.Failed, c.Requests,
		int(math.Round(100*c.expected/float64(c.Requests))))
}

func (c Comparison) excess() float64 { return float64(c.Failed) - c.expected }

// Compare compares each request to the new version with the old version's answers for the same URL, or else for the
// same page. So the result doesn't depend on which URLs are popular.
//
// Repeated requests count less if the old version has not seen them. An unknown URL counts once. Unknown pages count
// once for each visitor. There is one exception: a visitor, such as a proxy, may have asked the old version for many
// new pages too. Those old requests are then the baseline for that visitor.
//
// Both lists must be sorted, newest first.
func Compare(old, next []model.RequestSample) (c Comparison) {
	if len(old) == 0 || len(next) == 0 {
		return c
	}
	all, recent := newBaseline(old), newBaseline(recentOf(old, next[len(next)-1].Age))
	used := map[group]int{}
	for _, s := range next {
		measure, once := groupsFor(s, all.groups)
		// If something else breaks during the rollout, only the old version's latest requests show it.
		known, share := all.groups[measure].requests, max(all.share(s), recent.share(s))
		if s.Failed && share >= brokenShare {
			continue // The old version fails such requests too.
		}
		if used[measure] >= maxExtrapolation*known {
			continue
		}
		if slices.ContainsFunc(once, func(g group) bool { return used[g] > 0 }) {
			continue
		}
		used[measure]++
		if used[measure] == 1 {
			c.basis = min(c.basis+known, len(old))
		}
		for _, g := range once {
			used[g]++
		}
		c.Requests++
		c.expected += share
		if s.Failed {
			c.Failed++
		}
	}
	return c
}

// recentOf returns the latest samples, including all up to the given age.
func recentOf(samples []model.RequestSample, age time.Duration) []model.RequestSample {
	n, _ := slices.BinarySearchFunc(samples, age, func(s model.RequestSample, age time.Duration) int {
		return cmp.Compare(s.Age, age)
	})
	return samples[:min(max(n, minRecent), len(samples))]
}

// groupsFor returns the narrowest group of the old version's requests that s can be compared with. It also returns the
// narrower groups of s, for which the old version has no requests. Each of these groups counts only once.
func groupsFor(s model.RequestSample, old map[group]failures) (measure group, once []group) {
	url := group{byURL, s.URL}
	page := group{byPage, s.Page}
	visitor := group{byVisitor, s.Visitor}
	switch {
	case old[url].requests > 0:
		return url, nil
	case old[page].requests > 0:
		return page, []group{url}
	case old[visitor].requests > 0:
		return visitor, []group{page}
	}
	return group{}, []group{page, visitor}
}

// Busy reports whether the old version had steady traffic when the rollout began, which was the given time ago. Only
// then is it worth waiting for the new version's requests.
func Busy(old []model.RequestSample, began time.Duration) bool {
	if len(old) < busyRequests {
		return false
	}
	recent := old[0].Age <= began+busySpan/busyRequests
	frequent := old[busyRequests-1].Age-old[0].Age <= busySpan
	return recent && frequent
}

// group selects requests. The zero value selects all.
type group struct {
	by   int
	hash uint32
}

const (
	byURL = iota + 1
	byPage
	byVisitor // in a baseline, only the pages that nobody has asked for again
)

type failures struct{ requests, failed int }

func (f failures) with(s model.RequestSample) failures {
	f.requests++
	if s.Failed {
		f.failed++
	}
	return f
}

// baseline holds the old version's failures.
type baseline struct {
	groups  map[group]failures
	typical float64 // the share of failures of an average page
}

func newBaseline(samples []model.RequestSample) baseline {
	b := baseline{groups: map[group]failures{}}
	var pages []group
	for _, s := range samples {
		for _, g := range []group{{}, {byURL, s.URL}, {byPage, s.Page}} {
			b.groups[g] = b.groups[g].with(s)
			if b.groups[g].requests == 1 && g.by == byPage {
				pages = append(pages, g)
			}
		}
	}
	for _, s := range samples {
		page, visitor := group{byPage, s.Page}, group{byVisitor, s.Visitor}
		if b.groups[page].requests == 1 {
			b.groups[visitor] = b.groups[visitor].with(s)
		}
	}
	maps.DeleteFunc(b.groups, func(g group, f failures) bool { return g.by == byVisitor && f.requests < minNewPages })
	for _, g := range pages {
		b.typical += float64(b.groups[g].failed) / float64(b.groups[g].requests*len(pages))
	}
	return b
}

// share returns the share of failures among the requests that are most like s.
func (b baseline) share(s model.RequestSample) float64 {
	f := cmp.Or(b.groups[group{byURL, s.URL}], b.groups[group{byPage, s.Page}], b.groups[group{byVisitor, s.Visitor}])
	if f.requests > 0 {
		return float64(f.failed) / float64(f.requests)
	}
	return b.typical
}

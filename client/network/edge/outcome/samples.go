package outcome

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

const (
	keptVersions = 4
	perVersion   = rpc.MaxRequestSamples / keptVersions
	// perSecond limits the samples of a page, so that a flood of requests for it doesn't push the others out.
	perSecond = 10
	// maxHashed limits the work for each part of a URL.
	maxHashed = 200

	offset, prime = 2166136261, 16777619 // of FNV-1a
)

// Fingerprint has the hashes of a model.RequestSample.
type Fingerprint struct{ URL, Page, Visitor uint32 }

// FingerprintOf hashes a visitor's address and the parts of a request with FNV-1a. The Page hash treats every word that
// contains a digit as the same ID, so /orders/17 and /orders/18 are one page.
func FingerprintOf(visitor netip.Addr, parts ...string) Fingerprint {
	f := Fingerprint{offset, offset, offset}
	for _, b := range visitor.As16() {
		f.Visitor = (f.Visitor ^ uint32(b)) * prime
	}
	for _, part := range parts {
		beforeWord, isID := f.Page, false
		for i := range min(len(part), maxHashed) {
			c := part[i]
			f.URL = (f.URL ^ uint32(c)) * prime
			f.Page = (f.Page ^ uint32(c)) * prime
			switch {
			case c == '/' || c == '&' || c == '=':
				beforeWord, isID = f.Page, false
			case isID || ('0' <= c && c <= '9'):
				f.Page, isID = beforeWord*prime, true
			}
		}
	}
	return f
}

// HashHeaders hashes the names of a request's headers, in any order, and the types that it sends and accepts. Other
// values change from one real request to the next.
func HashHeaders(header http.Header) (sum uint32) {
	for name, values := range header {
		hash := hashText(offset, name)
		listsTypes := name == "Accept" || name == "Content-Type"
		if listsTypes && len(values) > 0 {
			mediaTypes, _, _ := strings.Cut(values[0], ";") // A form's boundary is random.
			hash = hashText(hash, mediaTypes)
		}
		sum += hash
	}
	return sum
}

func hashText(hash uint32, text string) uint32 {
	for i := range min(len(text), maxHashed) {
		hash = (hash ^ uint32(text[i])) * prime
	}
	return hash
}

// samples holds the latest requests to a service. Each version has its own ring, so that a new version can still be
// compared with the old one after the old one has stopped.
type samples struct {
	start    time.Time
	versions []*versionSamples
}

type versionSamples struct {
	version uint64
	ring    [perVersion]sample
	added   int
	second  time.Duration // of the latest request, in whole seconds since samples.start
	taken   [251]uint8    // the number of samples in that second, by the page's hash
}

type sample struct {
	at time.Duration // since samples.start
	Fingerprint
	failed bool
}

func (s *samples) add(q Request, now time.Time) {
	v, at := s.ensureVersion(q.Version), now.Sub(s.start)
	if second := at / time.Second; second > v.second {
		v.second = second
		clear(v.taken[:])
	}
	if taken := &v.taken[q.Page%uint32(len(v.taken))]; *taken < perSecond {
		*taken++
		v.ring[v.added%perVersion] = sample{at, q.Fingerprint, q.Outcome.Failed()}
		v.added++
	}
}

// ensureVersion finds or adds a version. It replaces the one that has had no request for the longest time.
func (s *samples) ensureVersion(version uint64) *versionSamples {
	for _, v := range s.versions {
		if v.version == version {
			return v
		}
	}
	v := &versionSamples{version: version}
	slices.SortStableFunc(s.versions, func(a, b *versionSamples) int { return int(b.second - a.second) })
	s.versions = append(s.versions[:min(len(s.versions), keptVersions-1)], v)
	return v
}

func (s *samples) list(now time.Time) (out []model.RequestSample) {
	for _, v := range s.versions {
		for _, x := range v.ring[:min(v.added, perVersion)] {
			out = append(out, model.RequestSample{Version: v.version, Age: now.Sub(s.start) - x.at, URL: x.URL,
				Page: x.Page, Visitor: x.Visitor, Failed: x.failed})
		}
	}
	return out
}

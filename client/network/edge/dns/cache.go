package dns

import (
	"slices"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/miekg/dns"
)

const (
	// cacheEntries limits the cache to about 6 MB, because answers over maxUDPSize are not cached.
	cacheEntries = 4096
	// There is no command to flush the cache, so answers expire after this many seconds even if their TTL is longer.
	maxCacheTTL         = 300
	maxNegativeCacheTTL = 5
)

// cache stores responses from the upstream name servers. It is safe for concurrent use.
type cache struct {
	entries *lru.Cache[question, cacheEntry]
}

type cacheEntry struct {
	packed   []byte
	storedAt time.Time
	ttl      uint32
}

func newCache() *cache {
	entries, _ := lru.New[question, cacheEntry](cacheEntries) // This only fails if the size isn't positive.
	return &cache{entries}
}

// get returns a copy of the cached answer with its TTLs adjusted for age, or nil on a cache miss.
func (c *cache) get(q question) *dns.Msg {
	entry, ok := c.entries.Get(q)
	if !ok {
		return nil
	}
	age := uint32(time.Since(entry.storedAt) / time.Second)
	answer := new(dns.Msg)
	if age >= entry.ttl {
		return nil
	}
	if err := answer.Unpack(entry.packed); err != nil {
		return nil
	}
	for _, r := range records(answer) {
		r.Header().Ttl -= age
	}
	return answer
}

func (c *cache) put(q question, answer *dns.Msg) {
	ttl := uint32(maxCacheTTL)
	if answer.Rcode != dns.RcodeSuccess || len(answer.Answer) == 0 {
		ttl = 0 // cache a negative answer only if it has an SOA record (RFC 2308, section 5)
	}
	for _, r := range answer.Ns {
		if soa, ok := r.(*dns.SOA); ok {
			ttl = min(soa.Minttl, maxNegativeCacheTTL)
		}
	}
	for _, r := range records(answer) {
		ttl = min(ttl, r.Header().Ttl)
	}
	answer.Compress = true
	packed, err := answer.Pack()
	if err != nil {
		return
	}
	if ttl > 0 && len(packed) <= maxUDPSize {
		// Copy the result, because Pack sizes its buffer for the uncompressed message, which can be much larger.
		c.entries.Add(q, cacheEntry{slices.Clone(packed), time.Now(), ttl})
	}
}

func records(m *dns.Msg) []dns.RR { return slices.Concat(m.Answer, m.Ns, m.Extra) }

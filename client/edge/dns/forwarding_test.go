package dns

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
)

func TestCacheExpiry(t *testing.T) {
	for _, c := range []struct {
		answer, authority string
		seconds           uint32
	}{
		{answer: "a.example. 30 A 192.0.2.1", seconds: 30},
		{answer: "a.example. 86400 A 192.0.2.1", seconds: 300},
		{answer: "a.example. 0 A 192.0.2.1"},
		{authority: "example. 900 SOA a. b. 1 1 1 1 900", seconds: 5},
		{authority: "example. 900 NS a."},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, err := dns.NewRR(c.answer + c.authority)
			check(t, err)
			m := &dns.Msg{Answer: []dns.RR{r}}
			if c.answer == "" {
				m = &dns.Msg{Ns: []dns.RR{r}}
			}
			cache := newCache()
			cache.put(question{}, m)
			for age := range c.seconds {
				if got := cache.get(question{}); got == nil || records(got)[0].Header().Ttl != r.Header().Ttl-age {
					t.Fatalf("%s after %d s: got %v", r, age, got)
				}
				time.Sleep(time.Second)
			}
			if cache.get(question{}) != nil {
				t.Errorf("%s is still cached after %d s", r, c.seconds)
			}
		})
	}
}

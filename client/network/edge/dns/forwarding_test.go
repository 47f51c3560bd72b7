package dns

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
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

func TestAnswersThatCanExpandAreNotFetched(t *testing.T) {
	s := newServer(t, "nameserver 127.0.0.1")
	for _, kind := range []uint16{dns.TypeHIP, dns.TypeANY} {
		query := new(dns.Msg).SetQuestion("a.example.", kind)
		if code := s.answer(netip.MustParseAddr("10.0.0.2"), query, new(dns.Msg)); code != dns.RcodeNotImplemented {
			t.Errorf("%s: got %s", dns.TypeToString[kind], dns.RcodeToString[code])
		}
	}
}

func TestNameServersOfAPlainContainerAreUsed(t *testing.T) {
	write := func(content string) string {
		path := filepath.Join(t.TempDir(), "file")
		check(t, os.WriteFile(path, []byte(content), 0o600))
		return path
	}
	files := resolverFiles{node: write("nameserver 127.0.0.53"), resolved: write("nameserver 10.0.0.1")}
	asks := func(name, want string) {
		t.Helper()
		f := newUpstreams(files, netip.Prefix{}.Contains).forwarder.Load()
		if got := f.responsibleFor(name).servers[0]; got != want {
			t.Errorf("%s is sent to %s, want %s", name, got, want)
		}
	}
	asks("example.com.", "127.0.0.53:53")
	asks("nas.", "10.0.0.1:53")
	asks("db.corp.local.", "10.0.0.1:53")
	files.docker = write(`{"dns": ["10.0.0.2"], "dns-search": ["corp"]}`)
	asks("example.com.", "10.0.0.2:53")
	if got := files.read().Search; !slices.Equal(got, []string{"corp"}) {
		t.Errorf("the search domains are %q", got)
	}
}

func TestConcurrentQueriesAllSeeNewNameServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, "nameserver 10.0.0.1")
		check(t, os.WriteFile(s.config.ResolvConf, []byte("nameserver 10.0.0.2"), 0o600))
		var wg sync.WaitGroup
		defer wg.Wait()
		for range 20 {
			wg.Go(func() {
				if got := s.upstreams.current().servers[0]; got != "10.0.0.2:53" {
					t.Errorf("a query goes to %s", got)
				}
			})
		}
	})
}

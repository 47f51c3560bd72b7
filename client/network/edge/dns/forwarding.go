package dns

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
)

// retryInterval is how long to wait for a name server before also querying the next one.
const retryInterval = time.Second

// singleWordTimeout leaves time for one retry. A single word is either on the LAN or a service that doesn't exist yet,
// and the latter should fail quickly even on a node without working name servers.
const singleWordTimeout = retryInterval * 5 / 4

// question holds the parts of a query that are sent upstream. The client's EDNS options are left out, so that one
// container can't influence the answers that other containers get from the cache.
type question struct {
	name             string // in lower case
	kind             uint16
	dnssec           bool
	checkingDisabled bool
}

func (s *Server) forward(client netip.Addr, query, reply *dns.Msg) int {
	// A hostile domain's HIP record can expand 500 times when it is unpacked. Many resolvers refuse ANY too (RFC 8482).
	if kind := query.Question[0].Qtype; kind == dns.TypeHIP || kind == dns.TypeANY {
		return dns.RcodeNotImplemented
	}
	edns := query.IsEdns0()
	q := question{name: strings.ToLower(query.Question[0].Name), kind: query.Question[0].Qtype,
		dnssec: edns != nil && edns.Do(), checkingDisabled: query.CheckingDisabled}
	f := s.upstreams.current()
	answer := f.cache.get(q)
	if answer == nil {
		done, ok := s.limits.startForward(client)
		if !ok {
			return dns.RcodeServerFailure
		}
		defer done()
		answer = f.responsibleFor(q.name).resolve(q)
		if latest := s.upstreams.current(); answer == nil && latest != f { // The name servers have just changed.
			f = latest
			answer = f.responsibleFor(q.name).resolve(q)
		}
		if answer == nil {
			return dns.RcodeServerFailure
		}
		f.cache.put(q, answer)
	}
	reply.Answer, reply.Ns, reply.Extra = answer.Answer, answer.Ns, answer.Extra
	understandsAD := q.dnssec || query.AuthenticatedData
	reply.AuthenticatedData = answer.AuthenticatedData && understandsAD
	return answer.Rcode
}

// forwarder resolves external names.
type forwarder struct {
	servers    []string
	lanServers []string // see resolverSettings
	cache      *cache
	fallback   atomic.Pointer[fallback]
}

// fallback is the server to query first while the servers listed before it are down. The fallback expires because the
// configured order can matter: the first server may resolve private names that the others can't.
type fallback struct {
	server int
	until  time.Time
}

const fallbackTime = 10 * time.Second

func newForwarder(servers []string) *forwarder {
	return &forwarder{servers: servers, cache: newCache()}
}

// responsibleFor returns the forwarder that can resolve a name.
func (f *forwarder) responsibleFor(name string) *forwarder {
	if len(f.lanServers) == 0 {
		return f
	}
	if dns.CountLabel(name) == 1 || strings.HasSuffix(name, ".local.") {
		return &forwarder{servers: f.lanServers}
	}
	return f
}

// resolve returns the first usable answer, or nil if none arrives in time.
func (f *forwarder) resolve(q question) *dns.Msg {
	type result struct {
		server int
		answer *dns.Msg
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	timeout := queryTimeout
	if dns.CountLabel(q.name) == 1 {
		timeout = singleWordTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	first := 0
	if fallback := f.fallback.Load(); fallback != nil && time.Now().Before(fallback.until) {
		first = fallback.server
	}
	attempts := max(2, len(f.servers)) // A single server is queried twice, in case a packet was lost.
	results := make(chan result, attempts)
	for started, failed := 0, 0; failed < attempts; {
		if started < attempts {
			server := (first + started) % len(f.servers)
			started++
			wg.Go(func() { results <- result{server, ask(ctx, f.servers[server], q)} })
		}
		select {
		case <-time.After(retryInterval):
		case r := <-results:
			if r.answer == nil {
				failed++
				continue
			}
			if r.server != first && failed == 0 {
				f.fallback.Store(&fallback{r.server, time.Now().Add(fallbackTime)})
			}
			return r.answer
		}
	}
	return nil
}

// ask queries a single server and returns the full response with the EDNS record removed, or nil on failure.
func ask(ctx context.Context, server string, q question) *dns.Msg {
	query := new(dns.Msg).SetQuestion(q.name, q.kind).SetEdns0(maxUDPSize, q.dnssec)
	query.CheckingDisabled = q.checkingDisabled
	query.AuthenticatedData = true
	answer, err := exchange(ctx, "udp", server, query)
	if err == nil && answer.Rcode == dns.RcodeFormatError { // The server doesn't support EDNS (RFC 6891, section 7).
		query.Extra = nil
		answer, err = exchange(ctx, "udp", server, query)
	}
	unreadable := answer != nil && err != nil // Some servers ignore the size limit.
	truncated := answer != nil && answer.Truncated
	if unreadable || truncated {
		answer, err = exchange(ctx, "tcp", server, query)
	}
	if err != nil {
		return nil
	}
	if answer.Rcode != dns.RcodeSuccess && answer.Rcode != dns.RcodeNameError {
		return nil
	}
	if len(answer.Question) != 1 {
		return nil
	}
	if asked := answer.Question[0]; asked.Qtype != q.kind || !strings.EqualFold(asked.Name, q.name) {
		return nil
	}
	answer.Extra = slices.DeleteFunc(answer.Extra, func(r dns.RR) bool { return r.Header().Rrtype == dns.TypeOPT })
	return answer
}

// exchange sends a query and returns the response. It uses a new socket for each query, because a random port makes
// answers harder to forge (RFC 5452).
func exchange(ctx context.Context, network, server string, query *dns.Msg) (*dns.Msg, error) {
	client := dns.Client{Net: network, Timeout: queryTimeout}
	conn, err := client.DialContext(ctx, server)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	answer, _, err := client.ExchangeWithConnContext(ctx, query, conn)
	return answer, err
}

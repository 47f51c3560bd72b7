package dns

import (
	"net/netip"
	"strings"

	"github.com/miekg/dns"
)

// LookupObserver is told about queries for IPv4 addresses. See refusal.Lookups.
type LookupObserver interface {
	Asked(client netip.Addr, name string)
	Failed(client netip.Addr, name string)
}

// observedAnswer is like answer, but informs Config.Lookups.
func (s *Server) observedAnswer(client netip.Addr, query, reply *dns.Msg) int {
	asksForIPv4 := len(query.Question) == 1 && query.Question[0].Qtype == dns.TypeA
	if s.config.Lookups == nil || !asksForIPv4 {
		return s.answer(client, query, reply)
	}
	name := strings.ToLower(strings.TrimSuffix(query.Question[0].Name, "."))
	s.config.Lookups.Asked(client, name)
	rcode := s.answer(client, query, reply)
	if rcode == dns.RcodeNameError {
		s.config.Lookups.Failed(client, name)
	}
	return rcode
}

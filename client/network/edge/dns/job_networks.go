package dns

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"cube/api"
)

// A container on its job's networks asks Docker's resolver, which passes on the names that it doesn't know. Such a
// container doesn't have Cube's search domains, because musl would try them either first or never. So the server
// searches for it.

// searchedAnswer is like observedAnswer, but expands the short names of such containers.
func (s *Server) searchedAnswer(client netip.Addr, query, reply *dns.Msg) int {
	if s.config.JobMember == nil || len(query.Question) != 1 {
		return s.observedAnswer(client, query, reply)
	}
	name := strings.ToLower(strings.TrimSuffix(query.Question[0].Name, "."))
	m := s.config.JobMember(client)
	switch {
	case m != nil && m.Internal:
		// This container must not reach the outside, not even through DNS. Answer anyway, or Docker lets it wait.
		return dns.RcodeNameError
	case m == nil || dns.IsSubDomain(zone, name+"."):
		return s.observedAnswer(client, query, reply)
	case slices.Contains(m.JobNames, name): // No other job may answer for it.
		return s.answerForOwnTask(client, m.NamesOf, name, reply)
	case strings.Contains(name, "."):
		rcode := s.observedAnswer(client, query, reply)
		if rcode != dns.RcodeSuccess && s.search(client, m.NamesOf, name, reply) == dns.RcodeSuccess {
			return dns.RcodeSuccess
		}
		return rcode
	}
	if rcode := s.search(client, m.NamesOf, name, reply); rcode != dns.RcodeNameError {
		return rcode
	}
	return s.observedAnswer(client, query, reply)
}

// answerForOwnTask answers for a task of the caller's job that Docker doesn't know. It is down or on another network,
// unless the job has stopped running together, and the caller is one of its old instances.
func (s *Server) answerForOwnTask(client netip.Addr, job, task string, reply *dns.Msg) int {
	name := api.ServiceName(job, task)
	if service, err := s.lookup(client, name); err != nil || service.Spec().Together {
		return dns.RcodeNameError
	}
	return s.answerInZone(client, name+"."+zone, reply)
}

// search looks for a name in a job and then in its namespace. It only changes reply if it finds the name.
func (s *Server) search(client netip.Addr, job, name string, reply *dns.Msg) (rcode int) {
	own := api.JobDomain(job) + "." + zone
	_, namespace, _ := strings.Cut(own, ".")
	for _, domain := range []string{own, namespace} {
		found := &dns.Msg{MsgHdr: reply.MsgHdr, Question: reply.Question}
		rcode = s.answerInZone(client, name+"."+domain, found)
		if rcode == dns.RcodeSuccess {
			*reply = *found
			break
		}
	}
	return rcode
}

package stream

import (
	"errors"
	"net/netip"

	"cube/internal/model"
)

var errNotAllowed = errors.New("the address is not allowed by the port's 'from' setting")

type portRule struct {
	target
	from          []netip.Prefix
	proxyProtocol bool
}

func newPortRule(spec model.IngressPort) *portRule {
	r := &portRule{target: target{service: spec.Service, label: spec.Port, udp: spec.UDP},
		proxyProtocol: spec.ProxyProtocol}
	for _, text := range spec.From {
		network, _ := netip.ParsePrefix(text) // An invalid network matches nothing.
		r.from = append(r.from, network)
	}
	return r
}

func (r *portRule) check(client netip.Addr) error {
	if len(r.from) > 0 && !contains(r.from, client) {
		return errNotAllowed
	}
	return nil
}

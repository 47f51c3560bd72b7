package table

import (
	"maps"
	"net/netip"
)

// Name returns the name under which to look up the service at an IPv4 address. If no followed name has the address,
// that is the address itself, which the servers resolve like a name.
func (t *Table) Name(address netip.Addr) string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if s := t.byAddress[address]; s != nil && s.Spec().Address == address { // It may have been evicted.
		return s.Spec().Name
	}
	return address.String()
}

// indexAddresses updates byAddress. An address can have several names, and keeps the one that it has in the index. That
// name holds the connection counts, and UDP flows restart if their name changes.
func (t *Table) indexAddresses() {
	maps.DeleteFunc(t.byAddress, func(address netip.Addr, s *Service) bool { return s.Spec().Address != address })
	for _, s := range t.services {
		if address := s.Spec().Address; address.IsValid() && t.byAddress[address] == nil {
			t.byAddress[address] = s
		}
	}
}

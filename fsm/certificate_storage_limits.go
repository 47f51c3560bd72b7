package fsm

import "cube/api"

// Edges receive certificates in the same message as routes, so certificates need size limits too; see maxRouteBytes.
// Unused certificates count toward the totals, because a route can start using them at any time.
const (
	maxCustomBytes, maxNamespaceCustomBytes       = 6 << 20, 2 << 20
	maxAutomaticBytes, maxNamespaceAutomaticBytes = 14 << 20, 7 << 20
)

func (p *KeyPair) size() int {
	if p == nil {
		return 0
	}
	return len(p.Chain) + len(p.SealedKey)
}

// CheckRoomForCustom returns a CodeConflict error if storing c would exceed a size limit. An existing certificate with
// the same name is not counted, because c replaces it.
func (t *tables) CheckRoomForCustom(c *CustomCertificate) error {
	total, own := c.size(), c.size()
	for other := range t.certificates.custom.Scan {
		if other.Name == c.Name {
			continue
		}
		total += other.size()
		if api.NamespaceOf(other.Name) == api.NamespaceOf(c.Name) {
			own += other.size()
		}
	}
	if total > maxCustomBytes || own > maxNamespaceCustomBytes {
		return api.Errorf(api.CodeConflict, "custom certificates are limited to %d MiB per namespace and %d MiB in "+
			"total. Delete unused certificates first", maxNamespaceCustomBytes>>20, maxCustomBytes>>20)
	}
	return nil
}

// CheckRoomForAutomatic returns a CodeConflict error if a size limit prevents the namespace from ordering a certificate
// for another host.
func (s *Snapshot) CheckRoomForAutomatic(namespace string) error {
	total, own := 0, 0
	for h := range s.ACMEHosts() {
		total += h.Current.size()
	}
	for _, h := range s.TLSHosts() {
		if api.NamespaceOf(h.Job) == namespace {
			own += s.ACMEHost(h.Host).Current.size()
		}
	}
	if total >= maxAutomaticBytes || own >= maxNamespaceAutomaticBytes {
		return api.Errorf(api.CodeConflict, "automatic certificates are limited to %d MiB per namespace and %d MiB "+
			"in total. Use a wildcard certificate", maxNamespaceAutomaticBytes>>20, maxAutomaticBytes>>20)
	}
	return nil
}

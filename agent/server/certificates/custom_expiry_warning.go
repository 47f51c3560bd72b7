package certificates

import (
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/seal"
)

// Unusable returns why the named custom certificate can't be used for a host, or "" if it can. If host is "", only the
// certificate itself is checked.
func Unusable(snapshot *fsm.Snapshot, clusterKey *seal.Key, name, host string, now time.Time) api.Reason {
	switch c := snapshot.CustomCertificate(name); {
	case c == nil:
		return api.NewReason(api.ReasonCertificateUnknown, name)
	case !readable(clusterKey, customLabel+name, c.SealedKey):
		return api.NewReason(api.ReasonCertificateLost, name)
	case host != "" && !c.Covers(host):
		return api.NewReason(api.ReasonHostNotCovered, name, host, api.FirstOf(c.Hosts, 5))
	case now.After(c.NotAfter):
		return api.NewReason(api.ReasonCertificateExpired, name, c.NotAfter.Format(time.DateOnly))
	}
	return ""
}

// expiryWarning returns a warning if it is time to replace a custom certificate.
func expiryWarning(c *fsm.CustomCertificate, now time.Time) api.Reason {
	if c.NotAfter.Sub(now) > min(14*day, c.Lifetime()/6) {
		return ""
	}
	return api.NewReason(api.ReasonCertificateExpiring, c.Name, c.NotAfter.Format(time.DateOnly))
}

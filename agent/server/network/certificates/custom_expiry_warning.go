package certificates

import (
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/fsm"
)

// expiryWarning returns a warning if it is time to replace a custom certificate.
func expiryWarning(c *fsm.CustomCertificate, now time.Time) api.Reason {
	if c.NotAfter.Sub(now) > min(14*day, c.Lifetime()/6) {
		return ""
	}
	return reason.CertificateExpiring.New(c.Name, c.NotAfter.Format(time.DateOnly))
}

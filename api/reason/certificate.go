package reason

import "net/netip"

// Reason codes for the certificates that edge nodes serve.
const (
	CertificateIssued   = Args1[string]("certificate-issued")     // host
	IssueFailed         = Args2[string, Reason]("issue-failed")   // host, reason
	RenewalFailed       = Args2[string, Reason]("renewal-failed") // host, reason
	Ordering            = Plain("ordering")
	WaitingForEdge      = Plain("waiting-for-edge")
	ACMEDev             = Plain("acme-dev")
	ACMEDisabled        = Plain("acme-disabled")
	HostNotPublic       = Plain("host-not-public")
	WildcardHost        = Plain("wildcard-host")
	HostUnknown         = Plain("host-unknown")
	LookupFailed        = Plain("lookup-failed")
	HostElsewhere       = Args1[netip.Addr]("host-elsewhere")               // address
	HostAnswers         = Args2[netip.Addr, int]("host-answers")            // address, HTTP status
	ProxyRejectsEdge    = Args1[netip.Addr]("proxy-rejects-edge")           // address
	DNSNotAllowed       = Args1[string]("dns-not-allowed")                  // namespace
	DNSUpdateFailed     = Args2[string, error]("dns-update-failed")         // record, error
	DNSNotPropagated    = Args2[string, string]("dns-not-propagated")       // record, name server
	OrderLimit          = Args1[int]("order-limit")                         // orders per hour
	AuthorityDown       = Args1[error]("authority-down")                    // error
	RateLimited         = Args1[string]("rate-limited")                     // the CA's message
	OrderFailed         = Args1[string]("order-failed")                     // the CA's message
	CertificateUnknown  = Args1[string]("certificate-unknown")              // name
	CertificateLost     = Args1[string]("certificate-lost")                 // name
	CertificateExpired  = Args2[string, string]("certificate-expired")      // name, date
	CertificateExpiring = Args2[string, string]("certificate-expiring")     // name, date
	HostNotCovered      = Args3[string, string, string]("host-not-covered") // name, host, covered hosts
	SecretsUnusable     = Args1[Reason]("secrets-unusable")                 // reason
)

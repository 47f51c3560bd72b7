package reason

// Reason codes for the certificates that edge nodes serve.
const (
	CertificateIssued   Code = "certificate-issued" // args: host
	IssueFailed         Code = "issue-failed"       // args: host, reason
	RenewalFailed       Code = "renewal-failed"     // args: host, reason
	Ordering            Code = "ordering"
	WaitingForEdge      Code = "waiting-for-edge"
	ACMEDev             Code = "acme-dev"
	ACMEDisabled        Code = "acme-disabled"
	HostNotPublic       Code = "host-not-public"
	WildcardHost        Code = "wildcard-host"
	HostUnknown         Code = "host-unknown"
	LookupFailed        Code = "lookup-failed"
	HostElsewhere       Code = "host-elsewhere"       // args: address
	HostAnswers         Code = "host-answers"         // args: address, HTTP status
	ProxyRejectsEdge    Code = "proxy-rejects-edge"   // args: address
	DNSNotAllowed       Code = "dns-not-allowed"      // args: namespace
	DNSUpdateFailed     Code = "dns-update-failed"    // args: record, error
	DNSNotPropagated    Code = "dns-not-propagated"   // args: record, name server
	OrderLimit          Code = "order-limit"          // args: orders per hour
	AuthorityDown       Code = "authority-down"       // args: error
	RateLimited         Code = "rate-limited"         // args: the CA's message
	OrderFailed         Code = "order-failed"         // args: the CA's message
	CertificateUnknown  Code = "certificate-unknown"  // args: name
	CertificateLost     Code = "certificate-lost"     // args: name
	CertificateExpired  Code = "certificate-expired"  // args: name, date
	CertificateExpiring Code = "certificate-expiring" // args: name, date
	HostNotCovered      Code = "host-not-covered"     // args: name, host, covered hosts
	SecretsUnusable     Code = "secrets-unusable"     // args: reason
)

package api

// Reason codes for the certificates that edge nodes serve.
const (
	ReasonCertificateIssued   ReasonCode = "certificate-issued" // args: host
	ReasonIssueFailed         ReasonCode = "issue-failed"       // args: host, reason
	ReasonRenewalFailed       ReasonCode = "renewal-failed"     // args: host, reason
	ReasonOrdering            ReasonCode = "ordering"
	ReasonWaitingForEdge      ReasonCode = "waiting-for-edge"
	ReasonACMEDev             ReasonCode = "acme-dev"
	ReasonACMEDisabled        ReasonCode = "acme-disabled"
	ReasonHostNotPublic       ReasonCode = "host-not-public"
	ReasonWildcardHost        ReasonCode = "wildcard-host"
	ReasonHostUnknown         ReasonCode = "host-unknown"
	ReasonLookupFailed        ReasonCode = "lookup-failed"
	ReasonHostElsewhere       ReasonCode = "host-elsewhere"       // args: address
	ReasonHostAnswers         ReasonCode = "host-answers"         // args: address, HTTP status
	ReasonProxyRejectsEdge    ReasonCode = "proxy-rejects-edge"   // args: address
	ReasonDNSNotAllowed       ReasonCode = "dns-not-allowed"      // args: namespace
	ReasonDNSUpdateFailed     ReasonCode = "dns-update-failed"    // args: record, error
	ReasonDNSNotPropagated    ReasonCode = "dns-not-propagated"   // args: record, name server
	ReasonOrderLimit          ReasonCode = "order-limit"          // args: orders per hour
	ReasonAuthorityDown       ReasonCode = "authority-down"       // args: error
	ReasonRateLimited         ReasonCode = "rate-limited"         // args: the CA's message
	ReasonOrderFailed         ReasonCode = "order-failed"         // args: the CA's message
	ReasonCertificateUnknown  ReasonCode = "certificate-unknown"  // args: name
	ReasonCertificateLost     ReasonCode = "certificate-lost"     // args: name
	ReasonCertificateExpired  ReasonCode = "certificate-expired"  // args: name, date
	ReasonCertificateExpiring ReasonCode = "certificate-expiring" // args: name, date
	ReasonHostNotCovered      ReasonCode = "host-not-covered"     // args: name, host, covered hosts
	ReasonSecretsUnusable     ReasonCode = "secrets-unusable"     // args: reason
)

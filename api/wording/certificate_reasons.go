package wording

import "cube/api"

// certificateTexts contains the text for each code in api/reason_certificate.go.
var certificateTexts = map[api.ReasonCode]string{
	api.ReasonCertificateIssued:   "received a certificate for {1}",
	api.ReasonIssueFailed:         "cannot obtain a certificate for {1}: {2}",
	api.ReasonRenewalFailed:       "cannot renew the certificate for {1}: {2}",
	api.ReasonOrdering:            "ordering a certificate",
	api.ReasonWaitingForEdge:      "waiting for an edge node that is allowed to serve HTTPS",
	api.ReasonACMEDev:             "automatic certificates are disabled in dev mode",
	api.ReasonACMEDisabled:        "automatic certificates are disabled on the servers",
	api.ReasonHostNotPublic:       "only public domain names get automatic certificates",
	api.ReasonWildcardHost:        "a wildcard host needs access to your DNS provider: see 'cube certificate -h'",
	api.ReasonHostUnknown:         "the host has no DNS record. Point it at an edge node",
	api.ReasonLookupFailed:        "the DNS lookup for the host failed on the leader",
	api.ReasonOrderLimit:          "the cluster has reached its limit of {1} certificate orders per hour",
	api.ReasonAuthorityDown:       "the certificate authority is unavailable: {1}",
	api.ReasonRateLimited:         "rate limited by the certificate authority: {1}",
	api.ReasonOrderFailed:         "the order failed: {1}",
	api.ReasonCertificateUnknown:  "certificate {1} does not exist. To add it, run 'cube certificate set {1}'",
	api.ReasonCertificateLost:     "certificate {1} was lost in a restore. Run 'cube certificate set {1}'",
	api.ReasonCertificateExpired:  "certificate {1} expired on {2}. To replace it, run 'cube certificate set {1}'",
	api.ReasonCertificateExpiring: "certificate {1} expires on {2}. To replace it, run 'cube certificate set {1}'",
	api.ReasonHostNotCovered:      "certificate {1} does not cover {2}, only {3}",
	api.ReasonSecretsUnusable:     "cannot update the certificate from its secrets: {1}",

	api.ReasonHostElsewhere: "the host points to {1}, but no edge node of this cluster responds there. " +
		"Check the DNS record, the firewall, and any CDN or load balancer",
	api.ReasonHostAnswers: "the host points to {1}, which answers a test request with status {2}. If that is your " +
		"CDN or load balancer, let it pass /.well-known/acme-challenge/ to the edge. If not, correct the DNS record",
	api.ReasonProxyRejectsEdge: "the CDN at {1} rejects the edge's temporary certificate. Turn off strict TLS " +
		"there until the certificate is issued, or add your DNS provider: see 'cube certificate -h'",
	api.ReasonDNSNotAllowed: "namespace {1} may not use the DNS provider for this host. An admin can allow the " +
		"host with 'cube namespace set {1} -hosts'",
	api.ReasonDNSUpdateFailed:  "cannot create the DNS record {1}: {2}",
	api.ReasonDNSNotPropagated: "waiting for the DNS record {1} to appear on the name server {2}",
}

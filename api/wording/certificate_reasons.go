package wording

import "cube/api/reason"

// certificateTexts contains the text for each code in api/reason/certificate.go.
var certificateTexts = map[reason.Kind]string{
	reason.CertificateIssued:   "received a certificate for {1}",
	reason.IssueFailed:         "cannot obtain a certificate for {1}: {2}",
	reason.RenewalFailed:       "cannot renew the certificate for {1}: {2}",
	reason.Ordering:            "ordering a certificate",
	reason.WaitingForEdge:      "waiting for an edge node that is allowed to serve HTTPS",
	reason.ACMEDev:             "automatic certificates are disabled in dev mode",
	reason.ACMEDisabled:        "automatic certificates are disabled on the servers",
	reason.HostNotPublic:       "only public domain names get automatic certificates",
	reason.WildcardHost:        "a wildcard host needs access to your DNS provider: see 'cube certificate -h'",
	reason.HostUnknown:         "the host has no DNS record. Point it at an edge node",
	reason.LookupFailed:        "the DNS lookup for the host failed on the leader",
	reason.OrderLimit:          "the cluster has reached its limit of {1} certificate orders per hour",
	reason.AuthorityDown:       "the certificate authority is unavailable: {1}",
	reason.RateLimited:         "rate limited by the certificate authority: {1}",
	reason.OrderFailed:         "the order failed: {1}",
	reason.CertificateUnknown:  "certificate {1} does not exist. To add it, run 'cube certificate set {1}'",
	reason.CertificateLost:     "certificate {1} was lost in a restore. Run 'cube certificate set {1}'",
	reason.CertificateExpired:  "certificate {1} expired on {2}. To replace it, run 'cube certificate set {1}'",
	reason.CertificateExpiring: "certificate {1} expires on {2}. To replace it, run 'cube certificate set {1}'",
	reason.HostNotCovered:      "certificate {1} does not cover {2}, only {3}",
	reason.SecretsUnusable:     "cannot update the certificate from its secrets: {1}",

	reason.HostElsewhere:    "the host points to {1}, but no edge node of this cluster responds there. Check the DNS record, the firewall, and any CDN or load balancer",
	reason.HostAnswers:      "the host points to {1}, which answers a test request with status {2}. If that is your CDN or load balancer, let it pass /.well-known/acme-challenge/ to the edge. If not, correct the DNS record",
	reason.ProxyRejectsEdge: "the CDN at {1} rejects the edge's temporary certificate. Turn off strict TLS there until the certificate is issued, or add your DNS provider: see 'cube certificate -h'",
	reason.DNSNotAllowed:    "namespace {1} may not use the DNS provider for this host. An admin can allow the host with 'cube namespace set {1} -hosts'",
	reason.DNSUpdateFailed:  "cannot create the DNS record {1}: {2}",
	reason.DNSNotPropagated: "waiting for the DNS record {1} to appear on the name server {2}",
}

package certificates

import (
	"cmp"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/protocol/seal"
)

// Status describes a host's certificate. hasEdge indicates whether any live edge may serve HTTPS.
func (a *Authority) Status(snapshot *fsm.Snapshot, clusterKey *seal.Key, h fsm.TLSHost, hasEdge bool,
	now time.Time) *api.CertificateStatus {
	if h.Certificate != "" {
		return customStatus(snapshot, clusterKey, h, now)
	}
	h = a.Covering(h)
	return a.automaticStatus(snapshot, h, a.load(snapshot, clusterKey, h.Host), hasEdge, now)
}

func customStatus(snapshot *fsm.Snapshot, clusterKey *seal.Key, h fsm.TLSHost, now time.Time) *api.CertificateStatus {
	status := &api.CertificateStatus{Name: h.Certificate}
	why := Unusable(snapshot, clusterKey, h.Certificate, h.Host, now)
	if why == "" || reason.Has(why, reason.CertificateExpired) {
		c := snapshot.CustomCertificate(h.Certificate)
		status.Issuer, status.NotAfter = c.Issuer, c.NotAfter
		why = cmp.Or(why, c.Problem, expiryWarning(c, now))
	}
	return withReason(status, why)
}

func (a *Authority) automaticStatus(snapshot *fsm.Snapshot, h fsm.TLSHost, row fsm.ACMEHost, hasEdge bool,
	now time.Time) *api.CertificateStatus {
	status := &api.CertificateStatus{}
	if c := row.Current; c != nil {
		status.Issuer, status.NotAfter = c.Issuer, c.NotAfter
	}
	if why := a.Ineligible(snapshot, h); why != "" {
		return withReason(status, why)
	}
	status.RenewAt = row.Renewal.At
	if now.Before(row.Renewal.At) {
		return status
	}
	status.Since = row.Progress.Since
	if !hasEdge {
		return withReason(status, reason.WaitingForEdge.New())
	}
	why, next := row.Progress.Problem, nextAttempt(&row)
	if account := snapshot.ACMEAccount(a.directory()); account.RetryAfter.After(now) {
		why, next = account.Problem, latest(next, account.RetryAfter)
	}
	if next.After(now) {
		status.NextAttempt = next
	}
	status = withReason(status, cmp.Or(why, reason.Ordering.New()))
	if why == "" {
		return status
	}
	if a.providerOf(h.Host) != nil && a.allowedProvider(snapshot, h) == nil {
		status.Message += ". Also, " + wording.Reason(reason.DNSNotAllowed.New(api.NamespaceOf(h.Job)))
	}
	return status
}

func withReason(status *api.CertificateStatus, why api.Reason) *api.CertificateStatus {
	if parts := reason.Parts(why); len(parts) > 0 {
		status.Code, status.Message = parts[0].Code, wording.Reason(why)
	}
	return status
}

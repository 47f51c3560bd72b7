package certificates

import (
	"context"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"cube/agent/server/network/dnszone"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/protocol/seal"
)

const attemptTimeout = 3 * time.Minute

// attempt is a single attempt to obtain a certificate for a host. Nothing else writes the host's row while the attempt
// is running.
type attempt struct {
	loop        *ACMELoop
	clusterKey  *seal.Key
	job         string
	row         fsm.ACMEHost
	dns         *dnszone.Provider // nil unless the host uses DNS-01
	onlyCleanUp bool              // delete the DNS record instead of obtaining a certificate

	client   *acme.Client
	observed observer
	account  acme.Account // set by signIn
	issued   bool         // the authority has issued the order's certificate
	writeErr error        // the first failed write, which usually means that leadership was lost
}

// postponed is the error for an order that was not placed. It doesn't count as a failure.
type postponed struct {
	why   api.Reason
	until time.Time
}

func (p *postponed) Error() string { return wording.Reason(p.why) }

func (a *attempt) namespace() api.Root { return api.RootNamespaceOf(a.job) }
func (a *attempt) now() time.Time      { return a.loop.Now().UTC() }

// save writes the host's row together with the given changes.
func (a *attempt) save(update fsm.UpdateACME) error {
	if a.writeErr == nil {
		update.Job = a.job
		update.Hosts = []fsm.ACMEHost{a.row}
		a.writeErr = a.loop.Apply(&update)
	}
	return a.writeErr
}

// run performs the attempt and records the outcome in the state. It only returns an error if the outcome can't be
// saved.
func (a *attempt) run(leadership context.Context) error {
	if a.onlyCleanUp {
		return a.cleanUp(leadership)
	}
	ctx, cancel := context.WithTimeout(leadership, attemptTimeout)
	defer cancel()
	a.observed.next = a.loop.transport
	a.client = newClient(a.row.Directory, &a.observed)
	if a.now().Before(a.row.Renewal.At) {
		a.updateRenewal(ctx)
		if leadership.Err() != nil {
			return nil
		}
		return a.save(fsm.UpdateACME{})
	}
	if a.row.Progress.Since.IsZero() {
		a.row.Progress.Since = a.now()
	}
	pair, info, err := a.obtain(ctx)
	switch {
	case leadership.Err() != nil:
		return nil
	case a.writeErr != nil:
		return a.writeErr
	case err != nil:
		return a.recordFailure(err)
	}
	var event api.Reason
	if a.row.Current == nil || a.row.Progress.Warned {
		event = reason.CertificateIssued.New(a.row.Host)
	}
	a.row.Current = pair
	a.row.Renewal = planRenewal(pair, time.Time{}, info, a.now())
	a.row.Progress = fsm.Progress{}
	a.loop.Logger.Info("received a certificate", "host", a.row.Host, "expires", pair.NotAfter)
	return a.save(fsm.UpdateACME{Event: event})
}

// updateRenewal checks whether the CA recommends an earlier renewal, which happens when the CA is about to revoke a
// certificate.
func (a *attempt) updateRenewal(ctx context.Context) {
	var info acme.RenewalInfo
	leaf, _, err := parseChain(a.row.Current.Chain)
	if err == nil {
		info, err = a.client.GetRenewalInfo(ctx, leaf)
	}
	if err != nil {
		a.loop.Logger.Debug("failed to get renewal information", "host", a.row.Host, "error", err)
	}
	a.row.Renewal = planRenewal(a.row.Current, a.row.Renewal.At, &info, a.now())
}

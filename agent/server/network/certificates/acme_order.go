package certificates

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"cube/fsm"
	"cube/internal/lib/signal"
)

// errRetryable marks failures after which a new order can succeed immediately, for example with another challenge type.
var errRetryable = errors.New("a new ACME order is required")

// obtain places an order or resumes the pending order, and drives it to completion.
func (a *attempt) obtain(ctx context.Context) (*fsm.KeyPair, *acme.RenewalInfo, error) {
	resuming := a.row.Progress.Order != nil
	if !resuming {
		if err := a.checkOrderLimit(); err != nil {
			return nil, nil, err
		}
		if err := a.checkHost(ctx); err != nil {
			return nil, nil, err
		}
	}
	err := a.signIn(ctx)
	if err == nil && !resuming {
		err = a.placeOrder(ctx)
		if accountIsGone(err) {
			forgetErr := a.forgetAccount()
			a.writeErr = cmp.Or(a.writeErr, forgetErr)
			err = fmt.Errorf("%w: %w", errRetryable, err)
		}
	}
	for step := 0; err == nil; step++ {
		var order acme.Order
		order, err = a.advance(ctx)
		if err == nil && order.Status == acme.StatusValid {
			a.issued = true
			return a.download(ctx, order)
		}
		if err == nil && !signal.Pause(ctx, time.Duration(step)*time.Second) {
			err = ctx.Err()
		}
	}
	return nil, nil, err
}

func (a *attempt) placeOrder(ctx context.Context) error {
	key, err := newSealedKey(a.clusterKey, hostLabel+a.row.Host)
	if err != nil {
		return err
	}
	a.loop.accountMu.Lock()
	defer a.loop.accountMu.Unlock()
	if err := a.checkOrderLimit(); err != nil { // other attempts may have hit the limit since the first check
		return err
	}
	order, err := a.newOrder(ctx)
	if a.observed.outage != nil {
		return err
	}
	account, now := a.loop.account(), a.now()
	if !isUrgent(&a.row, now) {
		account.Orders = append(recentOrders(account.Orders, now), fsm.RecentOrder{At: now, Namespace: a.namespace()})
	}
	if err == nil {
		a.row.Progress.Order = &fsm.ACMEOrder{URL: order.Location, SealedKey: key, Created: now}
		a.row.Progress.Problem = ""
	}
	return cmp.Or(a.save(fsm.UpdateACME{Account: &account}), err)
}

// newOrder creates an order. If possible, it identifies the certificate being replaced, which exempts the order from
// the CA's rate limits.
func (a *attempt) newOrder(ctx context.Context) (acme.Order, error) {
	request := acme.Order{Identifiers: []acme.Identifier{{Type: "dns", Value: a.row.Host}}}
	if hasValidCertificate(&a.row, a.now()) && !a.row.Renewal.CheckAt.IsZero() {
		if leaf, _, err := parseChain(a.row.Current.Chain); err == nil {
			request.Replaces, _ = acme.ARIUniqueIdentifier(leaf) // this field is optional
		}
	}
	order, err := a.client.NewOrder(ctx, a.account, request)
	rejected := err != nil && a.observed.outage == nil && !a.observed.limited
	if rejected && request.Replaces != "" {
		request.Replaces = "" // after a restore, the certificate may have been replaced already
		return a.client.NewOrder(ctx, a.account, request)
	}
	return order, err
}

// advance performs the next step for the order's status. The status is fetched from the CA, so an order can safely be
// resumed at any point.
func (a *attempt) advance(ctx context.Context) (acme.Order, error) {
	order, err := a.client.GetOrder(ctx, a.account, acme.Order{Location: a.row.Progress.Order.URL})
	if err != nil {
		return order, err
	}
	switch order.Status {
	case acme.StatusProcessing, acme.StatusValid:
		return order, nil
	case acme.StatusReady:
		key, err := openKey(a.clusterKey, hostLabel+a.row.Host, a.row.Progress.Order.SealedKey)
		if err != nil {
			return order, err
		}
		request := &x509.CertificateRequest{DNSNames: []string{a.row.Host}}
		csr, err := x509.CreateCertificateRequest(rand.Reader, request, key)
		if err != nil {
			return order, err
		}
		return a.client.FinalizeOrder(ctx, a.account, order, csr)
	}
	for _, url := range order.Authorizations { // if the order is invalid, this reveals the reason
		if err := a.authorize(ctx, url); err != nil {
			return order, err
		}
	}
	if order.Status != acme.StatusPending {
		return order, fmt.Errorf("%w: the previous order is %s", errRetryable, order.Status)
	}
	return order, nil
}

func (a *attempt) download(ctx context.Context, order acme.Order) (*fsm.KeyPair, *acme.RenewalInfo, error) {
	chains, err := a.client.GetCertificateChain(ctx, a.account, order.Certificate)
	if err != nil {
		return nil, nil, err
	}
	label := hostLabel + a.row.Host
	key, err := a.clusterKey.Open(label, a.row.Progress.Order.SealedKey)
	if err != nil {
		return nil, nil, err
	}
	pair, err := sealPair(a.clusterKey, label, chains[0].ChainPEM, key, a.now())
	if err == nil && !pair.Covers(a.row.Host) {
		err = errors.New("the CA returned a certificate for a different host")
	}
	return pair, chains[0].RenewalInfo, err
}

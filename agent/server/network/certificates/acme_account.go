package certificates

import (
	"context"
	"errors"
	"strings"

	"github.com/mholt/acmez/v3/acme"

	"cube/fsm"
)

// signIn sets a.account. It registers the account first if necessary.
func (a *attempt) signIn(ctx context.Context) (err error) {
	a.loop.accountMu.Lock()
	defer a.loop.accountMu.Unlock()
	stored := a.loop.account()
	if stored.RetryAfter.After(a.now()) {
		return &postponed{stored.Problem, stored.RetryAfter}
	}
	if !canDecrypt(a.clusterKey, accountLabel, stored.SealedKey) {
		// Save the key before using it, because some CAs accept an external account binding only once.
		stored.URL = ""
		stored.SealedKey, err = newSealedKey(a.clusterKey, accountLabel)
		if err != nil {
			return err
		}
		if err := a.save(fsm.UpdateACME{Account: &stored}); err != nil {
			return err
		}
	}
	if stored.URL == "" && a.loop.Authority.EABKeyID != "" {
		if err := a.adoptTrialAccount(ctx, &stored); err != nil {
			return err
		}
	}
	account := acme.Account{Location: stored.URL, Contact: a.loop.Authority.contact()}
	account.PrivateKey, err = openKey(a.clusterKey, accountLabel, stored.SealedKey)
	if err != nil {
		return err
	}
	email := a.loop.Authority.Email
	switch {
	case stored.URL == "":
		account, err = a.loop.Authority.register(ctx, a.client, account)
		if err != nil {
			return err
		}
		stored.URL, stored.Email = account.Location, email
	case email != "" && email != stored.Email:
		if _, err := a.client.UpdateAccount(ctx, account); err != nil { // this failure must not block a renewal
			a.loop.Logger.Warn("failed to change the ACME account's email address", "error", err)
		} else {
			stored.Email = email
		}
	}
	a.account = account
	return a.save(fsm.UpdateACME{Account: &stored})
}

func (a *Authority) contact() []string {
	if a.Email == "" {
		return nil
	}
	return []string{"mailto:" + a.Email}
}

func (a *Authority) binding() acme.EAB { return acme.EAB{KeyID: a.EABKeyID, MACKey: a.EABKey} }

func (a *Authority) register(ctx context.Context, client *acme.Client, account acme.Account) (acme.Account, error) {
	account.TermsOfServiceAgreed = true
	if a.EABKeyID != "" {
		if err := account.SetExternalAccountBinding(ctx, client, a.binding()); err != nil {
			return account, err
		}
	}
	return client.NewAccount(ctx, account)
}

// accountIsGone reports whether err means that the CA has lost or closed the account.
func accountIsGone(err error) bool {
	p, _ := errors.AsType[acme.Problem](err)
	if p.Type == acme.ProblemTypeAccountDoesNotExist {
		return true
	}
	// Errors from failed validations have a Resource. Their text can't be trusted, because the host's owner may control
	// it.
	if p.Resource != nil {
		return false
	}
	return p.Type == acme.ProblemTypeUnauthorized && strings.Contains(p.Detail, "deactivated")
}

// forgetAccount makes the next attempt register a new account, unless a concurrent attempt has already replaced the
// account.
func (a *attempt) forgetAccount() error {
	return a.loop.changeAccount(func(stored *fsm.ACMEAccount) {
		if stored.URL == a.account.Location {
			stored.SealedKey = nil
		}
	})
}

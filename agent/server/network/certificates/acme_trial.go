package certificates

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/mholt/acmez/v3/acme"

	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/seal"
)

// access holds the settings that are needed to reach a CA and register with it. It is zero for the default CA, and if
// no certificates are ordered.
type access struct {
	directory string
	roots     api.RootCertificates
	binding   acme.EAB
}

func (a *Authority) access() access {
	if a.Disabled || a.Dev {
		return access{}
	}
	return access{a.Directory, a.Roots, a.binding()}
}

// Try returns an error if the access to the CA differs from that of old, and doesn't work. It makes no request for the
// default CA, or while the cluster is on hold. Only a registration can test a binding, so Try may create an account.
func (a *Authority) Try(ctx context.Context, old *Authority, snapshot *fsm.Snapshot, clusterKey *seal.Key) error {
	changed := a.access() != old.access() && a.access() != access{}
	if !changed || snapshot.Held() {
		return nil
	}
	transport := newTransport(a.Roots.Pool())
	defer transport.CloseIdleConnections()
	client := newClient(a.directory(), &observer{next: transport})
	directory, err := readDirectory(ctx, client)
	if err != nil {
		return fmt.Errorf("cannot use the CA: %w. Check directory and ca", err)
	}
	registered := snapshot.ACMEAccount(a.directory()).URL != ""
	newBinding := a.EABKeyID != "" && a.binding() != old.binding()
	if registered && !newBinding {
		return nil
	}
	if a.EABKeyID != "" {
		return a.tryBinding(ctx, client, clusterKey)
	}
	if directory.Meta != nil && directory.Meta.ExternalAccountRequired {
		return errors.New("the CA requires an external account binding: set eab_key_id and eab_key")
	}
	return nil
}

// readDirectory doesn't ask the library, which would answer from its cache even if the roots are now wrong.
func readDirectory(ctx context.Context, client *acme.Client) (directory acme.Directory, _ error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, client.Directory, nil)
	if err != nil {
		return directory, err
	}
	request.Header.Set("User-Agent", client.UserAgent)
	response, err := client.HTTPClient.Do(request)
	if err != nil {
		return directory, err
	}
	defer response.Body.Close()
	err = json.NewDecoder(response.Body).Decode(&directory)
	if err != nil || directory.NewOrder == "" {
		return directory, fmt.Errorf("its answer is not an ACME directory (HTTP %d)", response.StatusCode)
	}
	return directory, nil
}

func (a *Authority) tryBinding(ctx context.Context, client *acme.Client, clusterKey *seal.Key) error {
	key, err := a.trialKey(clusterKey)
	if err != nil {
		return err
	}
	if _, err := a.register(ctx, client, acme.Account{PrivateKey: key, Contact: a.contact()}); err != nil {
		return fmt.Errorf("failed to register with the CA: %.200s. Check eab_key_id and eab_key", detailOf(err))
	}
	return nil
}

// trialKey returns the key of the account that Try registers. Some CAs accept a binding only once, and a trial stores
// nothing. So the key is derived from the settings, which lets further trials and the first order find the account.
func (a *Authority) trialKey(clusterKey *seal.Key) (*ecdsa.PrivateKey, error) {
	settings := fmt.Appendf(nil, "%q %q %q", a.directory(), a.EABKeyID, a.EABKey)
	secret := sha256.Sum256(clusterKey.SealDeterministic(trialLabel, settings))
	return ecdsa.ParseRawPrivateKey(elliptic.P256(), secret[:])
}

// adoptTrialAccount puts the account that Try has registered into stored, if the CA has it.
func (a *attempt) adoptTrialAccount(ctx context.Context, stored *fsm.ACMEAccount) error {
	key, err := a.loop.Authority.trialKey(a.clusterKey)
	if err != nil {
		return err
	}
	account, err := a.client.GetAccount(ctx, acme.Account{PrivateKey: key})
	if err != nil || account.Status != acme.StatusValid {
		return nil // The caller registers an account, which also shows whether the CA is down.
	}
	text, err := encodeKey(key)
	if err != nil {
		return err
	}
	stored.SealedKey = a.clusterKey.Seal(accountLabel, text)
	stored.URL = account.Location
	return nil
}

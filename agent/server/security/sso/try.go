package sso

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"cube/api"
)

// TrySettings implements settings.Subsystem.
func (s *Service) TrySettings(ctx context.Context, old, next *api.Settings) error {
	for _, p := range next.OIDC {
		if slices.ContainsFunc(old.OIDC, func(o api.OIDCProvider) bool { return reflect.DeepEqual(o, p) }) {
			continue
		}
		if err := newRemote(Provider(p), s.dial, s.replica.Time, s.logger).try(ctx); err != nil {
			return fmt.Errorf("oidc %q: %w", p.Name, err)
		}
	}
	return nil
}

// try redeems a code that doesn't exist. A provider checks the client first, and says so if that is wrong (RFC 6749,
// section 5.2). Some providers only accept the secret in a header, and others only as a parameter.
func (r *remote) try(ctx context.Context) error {
	d, err := r.fetchDiscovery(ctx)
	if err != nil {
		return fmt.Errorf("cannot read the provider's description (%.200q): check the issuer", err)
	}
	if r.ClientSecret == "" {
		return nil
	}
	for _, style := range []oauth2.AuthStyle{oauth2.AuthStyleInHeader, oauth2.AuthStyleInParams} {
		client := oauth2.Config{ClientID: r.ClientID, ClientSecret: string(r.ClientSecret), Endpoint: d.endpoint}
		client.Endpoint.AuthStyle = style
		_, err := client.Exchange(oidc.ClientContext(ctx, r.client), "trial")
		if !refusesClient(err) {
			return nil
		}
	}
	return errors.New("the provider refuses the client: check client_id and client_secret")
}

// refusesClient goes by the status too, because not all providers use the standard's error code.
func refusesClient(err error) bool {
	refusal, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok {
		return false
	}
	return refusal.ErrorCode == "invalid_client" || refusal.Response.StatusCode == http.StatusUnauthorized
}

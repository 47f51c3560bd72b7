package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"sync"

	"cube/api"
	"cube/api/rest"
)

// ConnectWithCredentials returns a client that uses the first available credential: a token from the environment, a
// pipeline's ID token, a saved login, or the local socket. The client doesn't retry by itself, because commands say
// that they wait, and fall back to stale reads. See Retry and Query.
func (m *Meta) ConnectWithCredentials(address string) (api.Cluster, error) {
	token, err := m.environmentToken()
	if err != nil {
		return nil, err
	}
	if token.Secret != "" {
		return rest.NewTokenClient(address, token)
	}
	if m.Getenv("CUBE_ID_TOKEN") != "" || m.Getenv("CUBE_AUDIENCE") != "" {
		return m.connectAsPipeline(address)
	}
	logins, err := m.LoadLogins()
	if err != nil {
		return nil, err
	}
	if login := ChooseLogin(m.Context, logins, address); login != nil {
		if !login.Expires.IsZero() && m.Now().After(login.Expires) {
			return nil, fmt.Errorf("your login has expired: run 'cube login -sso %s'", login.Address)
		}
		client, err := m.LoginClient(*login, address)
		if err == nil {
			m.usedLogin.Store(&loginConnection{cluster: login.Cluster, client: client})
		}
		return client, err
	}
	client, err := rest.NewClient(address)
	if err == nil && os.Geteuid() == 0 { // Root is an administrator of every server on the machine.
		client.AllowOtherUsers(func(user string) {
			fmt.Fprintf(m.Stderr, "Note: this agent is run by another user, %s\n", Printable(user))
		})
	}
	return client, err
}

// ChooseLogin returns the login to use for the given address. The address may be empty. The result is nil if the local
// socket should be used instead. A server on this machine takes precedence over logins to other clusters. Otherwise,
// commands meant for 'cube agent -dev' could end up in production.
func ChooseLogin(ctx context.Context, logins []SavedLogin, address string) *SavedLogin {
	if len(logins) == 0 || strings.HasPrefix(address, "unix://") {
		return nil
	}
	if cluster, isLocal := rest.LocalCluster(ctx, address); isLocal {
		return findLogin(logins, func(l SavedLogin) bool { return l.Cluster == cluster })
	}
	// An unknown address may belong to the same cluster as the most recent login. If the address turns out to belong to
	// another cluster, the token is not sent.
	return cmp.Or(LoginForAddress(logins, address), &logins[0])
}

// LoginClient returns a client for a saved login. It only falls back to other servers if address is empty, because some
// commands affect the specific server that they are sent to.
func (m *Meta) LoginClient(login SavedLogin, address string) (*rest.Client, error) {
	var once sync.Once
	credential := rest.Credential{Secret: login.Token, Pin: login.Pin,
		Rotated: func(pin string) { once.Do(func() { m.updatePin(login.Cluster, pin) }) }}
	if address == "" {
		address = login.Address
		credential.Fallbacks = login.Servers
	}
	return rest.NewTokenClient(address, credential)
}

// environmentToken returns the token of CUBE_TOKEN or CUBE_TOKEN_FILE. A project's files can't set them.
func (m *Meta) environmentToken() (rest.Credential, error) {
	return rest.CredentialFromEnvironment(m.Getenv, OpenFile)
}

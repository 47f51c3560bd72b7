package agent

import (
	"path/filepath"

	"cube/api"
	"cube/internal/lib/identity"
)

// credentials returns the credentials that the agent uses for gossip.
func (a *Agent) credentials() *identity.Credentials {
	if a.serverCredentials != nil {
		return a.serverCredentials
	}
	return a.connector.Credentials
}

// openCredentials loads or creates the key for one of the agent's roles. A server and a client in the same process are
// separate members.
func (a *Agent) openCredentials(role api.Role, id string) (*identity.Credentials, error) {
	dir := filepath.Join(a.cfg.DataDir, string(role))
	switch {
	case a.cfg.Dev:
		return identity.New(role, id)
	case role == api.RoleClient && a.cfg.Client.NewIdentity:
		return identity.Create(dir, role, id)
	}
	return identity.Open(dir, role, id)
}

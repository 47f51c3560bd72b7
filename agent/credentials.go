package agent

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"cube/api"
	"cube/internal/identity"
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

// loadJoinSecrets reads the invitation and the founding key. Neither is needed once the agent has joined, so the files
// can be deleted then.
func (a *Agent) loadJoinSecrets() (err error) {
	if a.credentials().Joined() {
		return nil
	}
	if a.cfg.Invitation == nil && a.cfg.InviteFile != "" {
		text, err := readConfig(a.cfg.InviteFile)
		if err != nil {
			return err
		}
		invitation, err := identity.ParseInvitation(string(text))
		if err != nil {
			return fmt.Errorf("%s: %w", a.cfg.InviteFile, err)
		}
		a.cfg.Invitation = &invitation
	}
	if a.cfg.Invitation != nil && len(a.cfg.Join) == 0 {
		return errors.New("an invitation requires -join with the address of a cluster member")
	}
	if a.cfg.Server.BootstrapExpect > 1 {
		a.foundingKey, err = loadFoundingKey(a.cfg.Server.FoundingKeyFile)
	}
	return err
}

// checkClock warns once if the agent's certificate seems to have been issued in the future. This happens when a machine
// without a real-time clock reboots, or when its clock is set back.
func (a *Agent) checkClock() {
	behind := time.Until(a.credentials().Self().Expires) - identity.Lifetime
	if warned := a.clockBehind.Swap(behind > time.Hour); behind > time.Hour && !warned {
		a.logger.Warn("this machine's clock is behind the servers' clocks", "by", behind.Round(time.Minute))
	}
}

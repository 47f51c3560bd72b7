//go:build linux

package command

import (
	"cmp"
	"errors"

	"cube/agent/config"
	"cube/internal/protocol/identity"
)

// config merges the configuration files with the command-line flags.
func (f *agentFlags) config(getenv func(string) string) (config.Config, error) {
	var cfg config.Config
	if f.dev {
		cfg = config.Dev()
	}
	for _, path := range f.files {
		if err := cfg.LoadConfig(path); err != nil {
			return cfg, err
		}
	}
	cfg.Server.Enabled = cfg.Server.Enabled || f.server
	cfg.Client.Enabled = cfg.Client.Enabled || f.client
	if f.edge != nil {
		cfg.Edge.Enabled = *f.edge
		cfg.NeverEdge = !*f.edge
	}
	if f.hostAccess != nil {
		cfg.Client.Access.Host = f.hostAccess
	}
	if f.ui != nil {
		cfg.DisableUI = !*f.ui
	}
	cfg.Client.NewIdentity = f.cfg.Client.NewIdentity
	cfg.Join = append(cfg.Join, f.join...)
	cfg.LogJSON = cfg.LogJSON || f.cfg.LogJSON
	cfg.Server.BootstrapKeyFile = cmp.Or(f.cfg.Server.BootstrapKeyFile, getenv("CUBE_BOOTSTRAP_KEY"),
		cfg.Server.BootstrapKeyFile)
	if f.cfg.Server.BootstrapExpect != 0 {
		cfg.Server.BootstrapExpect = f.cfg.Server.BootstrapExpect
	}
	cfg.Bind = cmp.Or(f.cfg.Bind, cfg.Bind)
	cfg.Advertise = cmp.Or(f.cfg.Advertise, cfg.Advertise)
	cfg.HTTP = cmp.Or(f.cfg.HTTP, cfg.HTTP)
	cfg.Name = cmp.Or(f.cfg.Name, cfg.Name)
	cfg.InviteFile = cmp.Or(f.cfg.InviteFile, cfg.InviteFile)
	cfg.Datacenter = cmp.Or(f.cfg.Datacenter, cfg.Datacenter)
	cfg.DataDir = cmp.Or(f.cfg.DataDir, cfg.DataDir)
	cfg.LogLevel = cmp.Or(f.cfg.LogLevel, cfg.LogLevel)
	invitation, err := f.invitation(getenv)
	cfg.Invitation = cmp.Or(invitation, cfg.Invitation)
	return cfg, err
}

func (f *agentFlags) invitation(getenv func(string) string) (*identity.Invitation, error) {
	text := cmp.Or(f.invite, getenv("CUBE_INVITE"))
	if text == "" {
		return nil, nil
	}
	invitation, err := identity.ParseInvitation(text)
	if invitation.Reusable && f.invite != "" {
		return nil, errors.New("a reusable invitation cannot be passed on the command line, where other users can see it. Use CUBE_INVITE or -invite-file instead")
	}
	return &invitation, err
}

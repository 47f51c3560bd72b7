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
	for _, s := range []struct{ to, from *string }{
		{&cfg.Bind, &f.cfg.Bind}, {&cfg.Advertise, &f.cfg.Advertise}, {&cfg.HTTP, &f.cfg.HTTP},
		{&cfg.Name, &f.cfg.Name}, {&cfg.InviteFile, &f.cfg.InviteFile},
		{&cfg.Datacenter, &f.cfg.Datacenter}, {&cfg.DataDir, &f.cfg.DataDir}, {&cfg.LogLevel, &f.cfg.LogLevel},
	} {
		if *s.from != "" {
			*s.to = *s.from
		}
	}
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

package command

import (
	"cmp"
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newLogout(m *cli.Meta) *cli.Command {
	var force bool
	return &cli.Command{
		Meta: m, Name: "logout", Args: "[server]", Max: 1, Offline: true,
		Synopsis: "Log out of a cluster",
		Description: `
Revokes the token that 'cube login' saved, and deletes it from this machine. If you are logged in to several clusters,
the default is the one at CUBE_ADDR, or else the one that you logged in to most recently.`,
		Example: "$ cube logout",
		Flags: func(f *flag.FlagSet) {
			f.BoolVar(&force, "force", false, "Delete the token even if it can't be revoked.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := logOut(ctx, s, args, force); err != nil {
				return cli.Failed(err, "logging out")
			}
			return nil
		},
	}
}

func logOut(ctx context.Context, s *cli.Session, args []string, force bool) error {
	logins, err := s.LoadLogins()
	if err != nil {
		return err
	}
	if len(logins) == 0 {
		fmt.Fprintln(s.Stdout, "Not logged in")
		return nil
	}
	login := cmp.Or(cli.LoginForAddress(logins, s.Getenv("CUBE_ADDR")), &logins[0])
	if len(args) > 0 {
		login = cli.LoginForAddress(logins, args[0])
		if login == nil {
			return fmt.Errorf("you are not logged in to %s. You last logged in to %s", args[0], logins[0].Address)
		}
	}
	client, err := s.LoginClient(*login, "")
	if err == nil {
		err = client.Logout(ctx, api.WriteMeta{})
	}
	if err != nil && api.CodeOf(err) != api.CodeUnauthenticated {
		if !force {
			return fmt.Errorf("%w. To delete the token without revoking it, add -force", err)
		}
		fmt.Fprintln(s.Stderr, "Warning: the token is still valid. Ask an administrator to run 'cube token revoke'")
	}
	if err := s.SaveLogins(cli.WithoutLogin(logins, login.Cluster)); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Logged out of %s\n", cli.Printable(login.Address))
	return nil
}

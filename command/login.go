package command

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"cube/api"
	"cube/api/rest"
	"cube/api/textfile"
	"cube/command/cli"
	"cube/internal/protocol/identity"
)

const maxSecretInput = 4 << 10 // maximum size of an invitation, in bytes

func newLogin(m *cli.Meta) *cli.Command {
	var sso ssoFlags
	return &cli.Command{
		Meta: m, Name: "login", Args: "<server> [invitation]", Min: 1, Max: 2, Offline: true, ReadsInput: true,
		Synopsis: "Log in to a cluster from another machine",
		Description: `
Exchanges an invitation from 'cube access invite' for a token, and saves the token in ~/.config/cube. Subsequent
commands are sent to that server. The login expires after 30 days without use.

If you omit the invitation, it is read from standard input, where other users of this machine can't see it.

With -sso, you sign in with your organization's account in a browser instead, for 12 hours. The first time, add -root,
so that the server can be verified.`,
		Example: `
$ cube login 10.0.0.1 cube1-7qk3...
$ cube login -sso -root 7qk3... 10.0.0.1`,
		Flags: sso.declare,
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if sso.enabled {
				return loginWithSSO(ctx, s, sso, args)
			}
			if sso != (ssoFlags{}) {
				return errors.New("-root, -provider and -port require -sso")
			}
			if err := logIn(ctx, s, args); err != nil {
				return cli.Failed(err, "logging in")
			}
			return nil
		},
	}
}

func logIn(ctx context.Context, s *cli.Session, args []string) error {
	invitation, err := loginInvitation(s, args)
	if err != nil {
		return err
	}
	client, err := rest.NewTokenClient(args[0], rest.Credential{Secret: invitation.String(), Pin: invitation.Pin})
	if err != nil {
		return err
	}
	logins, err := s.LoadLogins()
	if err != nil {
		return err
	}
	// The invitation can only be used once, so first check that the login can be saved.
	if err := s.SaveLogins(logins); err != nil {
		return err
	}
	token, err := cli.Write(ctx, s, client.Login)
	if api.CodeOf(err) == api.CodeUnauthenticated {
		return errors.New("the invitation is invalid, expired or already used: ask an administrator to run 'cube access invite'")
	}
	if err != nil {
		return err
	}
	return keepLogin(ctx, s, cli.SavedLogin{Address: client.Address(), Pin: invitation.Pin}, token)
}

// keepLogin completes a login with its token, saves it, and tells the user.
func keepLogin(ctx context.Context, s *cli.Session, login cli.SavedLogin, token *api.IssuedToken) error {
	login.Cluster = token.Cluster
	login.Token = token.Secret
	login.Servers = token.Servers
	logins, err := s.LoadLogins()
	if err != nil {
		return err
	}
	others := cli.WithoutLogin(logins, login.Cluster)
	if err := s.SaveLogins(slices.Insert(others, 0, login)); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Logged in to %s as %s (%s)\n", login.Address, cli.Printable(token.Name),
		tokenRoles(token.Token))
	p := api.Permissions{Grants: token.Grants}
	if hint := p.NamespaceHint(api.CapRead); hint != "" && !p.Allows(api.CapRead, s.Getenv(cli.NamespaceVariable)) {
		s.Print(cli.Printable(hint) + "\n")
	}
	warnIfOverridden(ctx, s, login)
	return nil
}

func loginInvitation(s *cli.Session, args []string) (identity.Invitation, error) {
	if _, err := identity.ParseInvitation(args[0]); err == nil {
		return identity.Invitation{}, errors.New("the server's address must come before the invitation")
	}
	if len(args) > 1 && args[1] != "-" {
		return identity.ParseInvitation(args[1])
	}
	if s.IsTerminal() {
		fmt.Fprint(s.Stderr, "Invitation: ")
	}
	line, _ := bufio.NewReader(io.LimitReader(s.Stdin, maxSecretInput)).ReadString('\n')
	line = textfile.Decode(line)
	if strings.TrimSpace(line) == "" {
		return identity.Invitation{}, errors.New(
			"an invitation is required: ask an administrator to run 'cube access invite'")
	}
	return identity.ParseInvitation(line)
}

// warnIfOverridden tells the user if the next command would not use the new login.
func warnIfOverridden(ctx context.Context, s *cli.Session, login cli.SavedLogin) {
	for _, name := range []string{"CUBE_TOKEN", "CUBE_TOKEN_FILE", "CUBE_ID_TOKEN", "CUBE_AUDIENCE"} {
		if s.Getenv(name) != "" {
			fmt.Fprintf(s.Stderr, "Warning: %s takes precedence over this login\n", name)
		}
	}
	if cli.ChooseLogin(ctx, []cli.SavedLogin{login}, s.Getenv("CUBE_ADDR")) == nil {
		fmt.Fprintf(s.Stderr, "Warning: commands are sent to the local agent. To use this login, set CUBE_ADDR=%s\n", login.Address)
	}
}

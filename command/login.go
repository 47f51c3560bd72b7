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
	"cube/internal/protocol/identity"
)

const maxSecretInput = 4 << 10 // maximum size of an invitation, in bytes

func newLogin(m *Meta) *command {
	var sso ssoFlags
	return &command{
		meta: m, name: "login", args: "<server> [invitation]", min: 1, max: 2, offline: true, readsInput: true,
		synopsis: "Log in to a cluster from another machine",
		description: `
Exchanges an invitation from 'cube access invite' for a token, and saves the token in ~/.config/cube. Subsequent
commands are sent to that server. The login expires after 30 days without use.

If you omit the invitation, it is read from standard input, where other users of this machine can't see it.

With -sso, you sign in with your organization's account in a browser instead, for 12 hours. The first time, add -root,
so that the server can be verified.`,
		example: `
$ cube login 10.0.0.1 cube1-7qk3...
$ cube login -sso -root 7qk3... 10.0.0.1`,
		flags: sso.declare,
		run: func(ctx context.Context, s *session, args []string) error {
			if sso.enabled {
				return loginWithSSO(ctx, s, sso, args)
			}
			if sso != (ssoFlags{}) {
				return errors.New("-root, -provider and -port require -sso")
			}
			if err := logIn(ctx, s, args); err != nil {
				return failed(err, "logging in")
			}
			return nil
		},
	}
}

func logIn(ctx context.Context, s *session, args []string) error {
	invitation, err := loginInvitation(s, args)
	if err != nil {
		return err
	}
	client, err := rest.NewTokenClient(args[0], rest.Credential{Secret: invitation.String(), Pin: invitation.Pin})
	if err != nil {
		return err
	}
	logins, err := s.loadLogins()
	if err != nil {
		return err
	}
	// The invitation can only be used once, so first check that the login can be saved.
	if err := s.saveLogins(logins); err != nil {
		return err
	}
	token, err := write(ctx, s, client.Login)
	if api.CodeOf(err) == api.CodeUnauthenticated {
		return errors.New("the invitation is invalid, expired or already used: ask an administrator to run 'cube access invite'")
	}
	if err != nil {
		return err
	}
	return keepLogin(ctx, s, savedLogin{Address: client.Address(), Pin: invitation.Pin}, token)
}

// keepLogin completes a login with its token, saves it, and tells the user.
func keepLogin(ctx context.Context, s *session, login savedLogin, token *api.IssuedToken) error {
	login.Cluster = token.Cluster
	login.Token = token.Secret
	login.Servers = token.Servers
	logins, err := s.loadLogins()
	if err != nil {
		return err
	}
	if err := s.saveLogins(slices.Insert(withoutLogin(logins, login.Cluster), 0, login)); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Logged in to %s as %s (%s)\n", login.Address, printable(token.Name), tokenRoles(token.Token))
	p := api.Permissions{Grants: token.Grants}
	if hint := p.NamespaceHint(api.CapRead); hint != "" && !p.Allows(api.CapRead, s.Getenv(namespaceVariable)) {
		s.print(printable(hint) + "\n")
	}
	warnIfOverridden(ctx, s, login)
	return nil
}

func loginInvitation(s *session, args []string) (identity.Invitation, error) {
	if _, err := identity.ParseInvitation(args[0]); err == nil {
		return identity.Invitation{}, errors.New("the server's address must come before the invitation")
	}
	if len(args) > 1 && args[1] != "-" {
		return identity.ParseInvitation(args[1])
	}
	if s.isTerminal() {
		fmt.Fprint(s.Stderr, "Invitation: ")
	}
	line, _ := bufio.NewReader(io.LimitReader(s.Stdin, maxSecretInput)).ReadString('\n')
	if strings.TrimSpace(line) == "" {
		return identity.Invitation{}, errors.New(
			"an invitation is required: ask an administrator to run 'cube access invite'")
	}
	return identity.ParseInvitation(line)
}

// warnIfOverridden tells the user if the next command would not use the new login.
func warnIfOverridden(ctx context.Context, s *session, login savedLogin) {
	for _, name := range []string{"CUBE_TOKEN", "CUBE_TOKEN_FILE", "CUBE_ID_TOKEN", "CUBE_AUDIENCE"} {
		if s.Getenv(name) != "" {
			fmt.Fprintf(s.Stderr, "Warning: %s takes precedence over this login\n", name)
		}
	}
	if chooseLogin(ctx, []savedLogin{login}, s.Getenv("CUBE_ADDR")) == nil {
		fmt.Fprintf(s.Stderr, "Warning: commands are sent to the local agent. To use this login, set CUBE_ADDR=%s\n", login.Address)
	}
}

package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/command/cli"
)

func newTokenList(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "token list",
		Synopsis:    "List tokens, logins and unused invitations",
		Description: "Lists all active tokens, logins, browser sessions and invitations. The token values can't be shown.",
		Example:     "$ cube token list",
		Flags:       read.Declare,
		Run: cli.ReadAndShow(&read, "listing tokens",
			func(ctx context.Context, s *cli.Session, c api.Cluster, _ []string) ([]api.Token, error) {
				return cli.Query(ctx, s, &read, c.ListTokens)
			}, printTokens),
	}
}

func printTokens(s *cli.Session, f cli.Format, tokens []api.Token) {
	if len(tokens) == 0 {
		fmt.Fprintln(s.Stdout, "No tokens. To create one, run 'cube token create' or 'cube access invite'")
		return
	}
	t := cli.NewTable("ID", "Name", "Kind", "Created By", "Expires", "Roles")
	for _, token := range tokens {
		expires := "in " + cli.Duration(token.Expires.Sub(f.Now))
		if f.Verbose {
			expires = token.Expires.Format(time.RFC3339)
		}
		t.Add(f.ID(token.ID), tokenName(token), string(token.Kind), token.CreatedBy, expires, tokenRoles(token))
	}
	s.PrintTable(f, t)
}

// tokenName also has the addresses that the holder's provider hasn't verified.
func tokenName(t api.Token) string {
	if len(t.Unverified) == 0 {
		return t.Name
	}
	return fmt.Sprintf("%s (unverified: %s)", t.Name, strings.Join(t.Unverified, ", "))
}

// tokenRoles lists the roles that a token grants.
func tokenRoles(t api.Token) string {
	if t.Owner {
		return "admin in all namespaces"
	}
	var roles []string
	for _, g := range t.Grants {
		roles = append(roles, cli.Printable(g.Summary()))
	}
	if t.Offer != nil && !slices.Contains(roles, t.Offer.Summary()) {
		roles = append(roles, cli.Printable(t.Offer.Summary()))
	}
	return cmp.Or(strings.Join(roles, ", "), "no roles")
}

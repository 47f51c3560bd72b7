package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
)

func newTokenList(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "token list",
		synopsis:    "List tokens, logins and unused invitations",
		description: "Lists all active tokens, logins, browser sessions and invitations. The token values can't be shown.",
		example:     "$ cube token list",
		flags:       read.declare,
		run: readAndShow(&read, "listing tokens",
			func(ctx context.Context, s *session, c api.Cluster, _ []string) ([]api.Token, error) {
				return query(ctx, s, &read, c.ListTokens)
			}, printTokens),
	}
}

func printTokens(s *session, f format, tokens []api.Token) {
	if len(tokens) == 0 {
		fmt.Fprintln(s.Stdout, "No tokens. To create one, run 'cube token create' or 'cube access invite'")
		return
	}
	t := newTable("ID", "Name", "Kind", "Created By", "Expires", "Roles")
	for _, token := range tokens {
		expires := "in " + duration(token.Expires.Sub(f.now))
		if f.verbose {
			expires = token.Expires.Format(time.RFC3339)
		}
		t.add(f.id(token.ID), token.Name, string(token.Kind), token.CreatedBy, expires, tokenRoles(token))
	}
	s.printTable(f, t)
}

// tokenRoles lists the roles that a token grants.
func tokenRoles(t api.Token) string {
	if t.Owner {
		return "admin in all namespaces"
	}
	var roles []string
	for _, g := range t.Grants {
		roles = append(roles, printable(g.Summary()))
	}
	if t.Offer != nil && !slices.Contains(roles, t.Offer.Summary()) {
		roles = append(roles, printable(t.Offer.Summary()))
	}
	return cmp.Or(strings.Join(roles, ", "), "no roles")
}

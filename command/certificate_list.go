package command

import (
	"context"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
)

func newCertificateList(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "certificate list", Max: 0, Namespaced: true,
		Synopsis:    "List custom certificates",
		Description: "Lists certificates added with 'cube certificate set'. To see automatic ones, run 'cube route'.",
		Example:     "$ cube certificate list",
		Flags:       read.Declare,
		Run: cli.ReadAndShow(&read, "listing certificates",
			func(ctx context.Context, s *cli.Session, c api.Cluster, _ []string) ([]*api.Certificate, error) {
				all, err := cli.QueryList(ctx, s, &read, c, api.CapSecretUse, c.ListCertificates)
				return slices.DeleteFunc(all, func(c *api.Certificate) bool { return !s.InNamespace(c.Name) }), err
			}, printCertificates),
	}
}

func printCertificates(s *cli.Session, f cli.Format, all []*api.Certificate) {
	if len(all) == 0 {
		s.Print("No custom certificates. To see automatic certificates: cube route\n")
		return
	}
	t := cli.NewTable("Name", "Hosts", "Expires", "Issuer", "Secrets", "Used By")
	t.NoTruncate = []string{"Name"}
	t.Optional = []string{"Issuer", "Secrets"}
	problems := ""
	for _, c := range all {
		secrets := strings.Join(slices.Compact([]string{c.ChainSecret, c.KeySecret}), ", ")
		t.Add(c.Name, brief.List(c.Hosts, 3), c.NotAfter.Format(time.DateOnly), c.Issuer, secrets,
			brief.List(c.UsedBy, 3))
		if c.Problem != "" {
			problems += cli.Printable(c.Name+": "+c.Problem) + "\n"
		}
	}
	s.PrintTable(f, t)
	if problems != "" {
		s.Print("\n" + problems)
	}
}

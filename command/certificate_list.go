package command

import (
	"context"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
)

func newCertificateList(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "certificate list", max: 0, namespaced: true,
		synopsis:    "List custom certificates",
		description: "Lists certificates added with 'cube certificate set'. To see automatic ones, run 'cube route'.",
		example:     "$ cube certificate list",
		flags:       read.declare,
		run: readAndShow(&read, "listing certificates",
			func(ctx context.Context, s *session, c api.Cluster, _ []string) ([]*api.Certificate, error) {
				all, err := queryList(ctx, s, &read, c, api.CapSecretUse, c.ListCertificates)
				return slices.DeleteFunc(all, func(c *api.Certificate) bool { return !s.inNamespace(c.Name) }), err
			}, printCertificates),
	}
}

func printCertificates(s *session, f format, all []*api.Certificate) {
	if len(all) == 0 {
		s.print("No custom certificates. To see automatic certificates: cube route\n")
		return
	}
	t := newTable("Name", "Hosts", "Expires", "Issuer", "Secrets", "Used By")
	t.noTruncate, t.optional = []string{"Name"}, []string{"Issuer", "Secrets"}
	problems := ""
	for _, c := range all {
		secrets := strings.Join(slices.Compact([]string{c.ChainSecret, c.KeySecret}), ", ")
		t.add(c.Name, brief.List(c.Hosts, 3), c.NotAfter.Format(time.DateOnly), c.Issuer, secrets,
			brief.List(c.UsedBy, 3))
		if c.Problem != "" {
			problems += printable(c.Name+": "+c.Problem) + "\n"
		}
	}
	s.printTable(f, t)
	if problems != "" {
		s.print("\n" + problems)
	}
}

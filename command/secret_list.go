package command

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
)

func newSecretList(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "secret list", Max: 0, Namespaced: true,
		Synopsis:    "List secrets",
		Description: "Lists secrets and the jobs that use them. Values are never shown.",
		Example:     "$ cube secret list",
		Flags:       read.Declare,
		Run: cli.ReadAndShow(&read, "listing secrets",
			func(ctx context.Context, s *cli.Session, c api.Cluster, _ []string) ([]*api.Secret, error) {
				all, err := cli.QueryList(ctx, s, &read, c, api.CapSecretUse, c.ListSecrets)
				return slices.DeleteFunc(all, func(c *api.Secret) bool {
					return s.Flags.Namespace != "" &&
						api.NamespaceOf(c.Name) != string(api.RootNamespace(s.Flags.Namespace))
				}), err
			}, printSecrets),
	}
}

func printSecrets(s *cli.Session, f cli.Format, all []*api.Secret) {
	if len(all) == 0 {
		s.Print("No secrets. To create one: cube secret set" + s.RepeatNamespace() + " <name>\n")
		return
	}
	t := cli.NewTable("Name", "Version", "Set", "By", "Used By")
	t.NoTruncate = []string{"Name"}
	t.Optional = []string{"By"}
	lost := false
	for _, c := range all {
		current := c.Versions[0]
		lost = lost || current.Lost
		t.Add(c.Name, secretVersionText(current), f.Ago(current.SetAt), current.SetBy, brief.List(secretUsers(c), 5))
	}
	s.PrintTable(f, t)
	if lost {
		s.Print("\nSome values were lost because the cluster was restored without the recovery key. Set them again\n")
	}
}

// secretUsers lists the jobs that use a secret. If a job uses an older version of the secret, its entry includes the
// version numbers.
func secretUsers(c *api.Secret) (users []string) {
	versions := map[string][]string{}
	for _, v := range slices.Backward(c.Versions) {
		for _, job := range v.UsedBy {
			versions[job] = append(versions[job], fmt.Sprint(v.Version))
		}
	}
	for _, job := range cli.SortedKeys(versions) {
		used := versions[job]
		switch {
		case len(used) > 1:
			job += " (uses versions " + strings.Join(used, ", ") + ")"
		case used[0] != fmt.Sprint(c.Versions[0].Version):
			job += " (uses version " + used[0] + ")"
		}
		users = append(users, job)
	}
	return users
}

func secretVersionText(v api.SecretVersion) string {
	switch {
	case v.Lost:
		return fmt.Sprintf("%d (lost)", v.Version)
	case v.CopyOf != 0:
		return fmt.Sprintf("%d (same as %d)", v.Version, v.CopyOf)
	}
	return fmt.Sprint(v.Version)
}

package command

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
)

func newSecretList(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "secret list", max: 0, namespaced: true,
		synopsis:    "List secrets",
		description: "Lists secrets and the jobs that use them. Values are never shown.",
		example:     "$ cube secret list",
		flags:       read.declare,
		run: readAndShow(&read, "listing secrets",
			func(ctx context.Context, s *session, c api.Cluster, _ []string) ([]*api.Secret, error) {
				all, err := queryList(ctx, s, &read, c, api.CapSecretUse, c.ListSecrets)
				return slices.DeleteFunc(all, func(c *api.Secret) bool {
					return s.general.namespace != "" &&
						api.NamespaceOf(c.Name) != string(api.RootNamespace(s.general.namespace))
				}), err
			}, printSecrets),
	}
}

func printSecrets(s *session, f format, all []*api.Secret) {
	if len(all) == 0 {
		s.print("No secrets. To create one: cube secret set" + s.repeatNamespace() + " <name>\n")
		return
	}
	t := newTable("Name", "Version", "Set", "By", "Used By")
	t.noTruncate, t.optional = []string{"Name"}, []string{"By"}
	lost := false
	for _, c := range all {
		current := c.Versions[0]
		lost = lost || current.Lost
		t.add(c.Name, secretVersionText(current), f.ago(current.SetAt), current.SetBy, brief.List(secretUsers(c), 5))
	}
	s.printTable(f, t)
	if lost {
		s.print("\nSome values were lost because the cluster was restored without the recovery key. Set them again\n")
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
	for _, job := range sortedKeys(versions) {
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

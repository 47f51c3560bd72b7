package command

import (
	"context"

	"cube/api"
	"cube/api/brief"
)

func newSecretHistory(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "secret history", args: "<name>", min: 1, max: 1, predict: predictSecrets,
		secretArg: true,
		synopsis:  "List the versions of a secret",
		description: `
Lists the versions of a secret, newest first. Values are never shown. Cube keeps the last 10 versions, plus any older
versions needed to revert a job.`,
		example: "$ cube secret history db-password",
		flags:   read.declare,
		run: readAndShow(&read, "reading the history of secret %q",
			func(ctx context.Context, s *session, c api.Cluster, args []string) (*api.Secret, error) {
				return query(ctx, s, &read, func(ctx context.Context, q api.Query) (*api.Secret, api.ReadMeta, error) {
					return c.Secret(ctx, args[0], q)
				})
			}, func(s *session, f format, c *api.Secret) {
				t := newTable("Version", "Set", "By", "Used By")
				for _, v := range c.Versions {
					t.add(secretVersionText(v), f.ago(v.SetAt), v.SetBy, brief.List(v.UsedBy, 5))
				}
				s.printTable(f, t)
			}),
	}
}

package command

import (
	"context"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
)

func newSecretHistory(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "secret history", Args: "<name>", Min: 1, Max: 1, Predict: cli.PredictSecrets,
		SecretArg: true,
		Synopsis:  "List the versions of a secret",
		Description: `
Lists the versions of a secret, newest first. Values are never shown. Cube keeps the last 10 versions, plus any older
versions needed to revert a job.`,
		Example: "$ cube secret history db-password",
		Flags:   read.Declare,
		Run: cli.ReadAndShow(&read, "reading the history of secret %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.Secret, error) {
				return cli.Query(ctx, s, &read,
					func(ctx context.Context, q api.Query) (*api.Secret, api.ReadMeta, error) {
						return c.Secret(ctx, args[0], q)
					})
			}, func(s *cli.Session, f cli.Format, c *api.Secret) {
				t := cli.NewTable("Version", "Set", "By", "Used By")
				for _, v := range c.Versions {
					t.Add(secretVersionText(v), f.Ago(v.SetAt), v.SetBy, brief.List(v.UsedBy, 5))
				}
				s.PrintTable(f, t)
			}),
	}
}

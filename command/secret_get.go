package command

import (
	"context"
	"strings"

	"cube/api"
	"cube/command/cli"
)

func newSecretGet(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "secret get", Args: "<name> [version]", Min: 1, Max: 2, Predict: cli.PredictSecrets,
		SecretArg: true,
		Synopsis:  "Print the value of a secret",
		Description: `
Prints the value of a secret. This requires the admin role and is recorded in the audit log. If the output is
redirected, the value is written exactly as stored. With -json, it is encoded in base64.`,
		Example: `
$ cube secret get db-password
$ cube secret get shop:tls.key 2 > old.key`,
		Flags: read.DeclareData,
		Run: cli.ReadAndShow(&read, "reading secret %q",
			func(ctx context.Context, _ *cli.Session, c api.Cluster, args []string) (*api.SecretValue, error) {
				version, err := secretVersionArg(args)
				if err != nil {
					return nil, err
				}
				return c.SecretValue(ctx, args[0], version)
			}, func(s *cli.Session, _ cli.Format, v *api.SecretValue) {
				text := string(v.Value)
				if s.IsTerminal() {
					text = cli.PrintableLines(strings.TrimSuffix(text, "\n")) + "\n"
				}
				s.Print(text)
			}),
	}
}

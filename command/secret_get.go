package command

import (
	"context"
	"strings"

	"cube/api"
)

func newSecretGet(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "secret get", args: "<name> [version]", min: 1, max: 2, predict: predictSecrets,
		secretArg: true,
		synopsis:  "Print the value of a secret",
		description: `
Prints the value of a secret. This requires the admin role and is recorded in the audit log. If the output is
redirected, the value is written exactly as stored. With -json, it is encoded in base64.`,
		example: `
$ cube secret get db-password
$ cube secret get shop:tls.key 2 > old.key`,
		flags: read.declareData,
		run: readAndShow(&read, "reading secret %q",
			func(ctx context.Context, _ *session, c api.Cluster, args []string) (*api.SecretValue, error) {
				version, err := secretVersionArg(args)
				if err != nil {
					return nil, err
				}
				return c.SecretValue(ctx, args[0], version)
			}, func(s *session, _ format, v *api.SecretValue) {
				text := string(v.Value)
				if s.isTerminal() {
					text = printableLines(strings.TrimSuffix(text, "\n")) + "\n"
				}
				s.print(text)
			}),
	}
}

package command

import (
	"context"
	"flag"
	"fmt"
	"strconv"

	"cube/api"
	"cube/command/cli"
	"cube/command/wait"
)

func newSecretRevert(m *cli.Meta) *cli.Command {
	var o wait.RunFlags
	return &cli.Command{
		Meta: m, Name: "secret revert", Args: "<name> [version]", Min: 1, Max: 2, Predict: cli.PredictSecrets,
		MayLoseData: true,
		SecretArg:   true,
		Synopsis:    "Revert a secret to an earlier value",
		Description: `
Stores the value of an earlier version as a new version and rolls it out like 'cube secret set'. The default is the
version before the current one. 'cube secret history' lists all versions.`,
		Example: `
$ cube secret revert api-token
$ cube secret revert api-token 3`,
		Flags: func(f *flag.FlagSet) { declareRotation(&o, f) },
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			to, err := secretVersionArg(args)
			if err != nil {
				return err
			}
			return changeSecret(ctx, s, &o, fmt.Sprintf("reverting secret %q", args[0]),
				func(ctx context.Context, c api.Cluster, w api.WriteMeta) (*api.SecretChange, error) {
					return c.RevertSecret(ctx, args[0], api.SecretRevert{To: to}, w)
				})
		},
	}
}

// secretVersionArg parses the optional version that follows a secret's name. It returns 0 if there is none.
func secretVersionArg(args []string) (uint64, error) {
	if len(args) < 2 {
		return 0, nil
	}
	version, err := strconv.ParseUint(args[1], 10, 64)
	if err != nil || version == 0 {
		return 0, fmt.Errorf("the version must be a positive number, got %.40q", args[1])
	}
	return version, nil
}

package command

import (
	"context"

	"cube/api"
	"cube/command/cli"
)

func newRecoveryKey(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "operator recovery-key", Synopsis: "Print the key that decrypts snapshots",
		Description: `
Prints the recovery key. You need it to restore a snapshot after losing all servers. It doesn't change, so you only have
to save it once.

Anyone who has both the key and a snapshot can read all secrets and impersonate the servers. Store the key in a password
manager, not with your snapshots.`,
		Example: "$ cube operator recovery-key",
		Flags:   read.DeclareData,
		Run: cli.ReadAndShow(&read, "reading the recovery key",
			func(ctx context.Context, _ *cli.Session, c api.Cluster, _ []string) (*api.RecoveryKey, error) {
				return c.RecoveryKey(ctx)
			},
			func(s *cli.Session, _ cli.Format, k *api.RecoveryKey) { s.Print(k.Key + "\n") }),
	}
}

package command

import (
	"context"

	"cube/api"
)

func newRecoveryKey(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "operator recovery-key", synopsis: "Print the key that decrypts snapshots",
		description: `
Prints the recovery key. You need it to restore a snapshot after losing all servers. It doesn't change, so you only have
to save it once.

Anyone who has both the key and a snapshot can read all secrets and impersonate the servers. Store the key in a password
manager, not with your snapshots.`,
		example: "$ cube operator recovery-key",
		flags:   read.declareData,
		run: readAndShow(&read, "reading the recovery key",
			func(ctx context.Context, _ *session, c api.Cluster, _ []string) (*api.RecoveryKey, error) {
				return c.RecoveryKey(ctx)
			},
			func(s *session, _ format, k *api.RecoveryKey) { s.print(k.Key + "\n") }),
	}
}

package command

import (
	"context"
	"strings"
	"testing"

	"cube/api"
	"cube/command/cli"
)

// secretRecorder is a cluster that records the last secret that was set.
type secretRecorder struct {
	api.Cluster
	stored string
}

func (r *secretRecorder) SetSecret(_ context.Context, name string, value []byte,
	_ api.WriteMeta) (*api.SecretChange, error) {
	r.stored = name + "=" + string(value)
	return &api.SecretChange{Name: name, Version: 1, Changed: true, Skipped: []string{"web"}}, nil
}

func TestSecretSetInput(t *testing.T) {
	for _, c := range []struct{ args, stdin, stored, says string }{
		{"shop:tls.key", "\x00a\nb\n", "shop:tls.key=\x00a\nb\n", `Stored secret "shop:tls.key" version 1`},
		{"-namespace shop DB_URL", "hunter2\n", "shop:DB_URL=hunter2\n", "ends with a newline"},
		{"db", "hunter2\r\n", "db=hunter2\r\n", "has Windows line ends"},
		{"db", "\ufeffhunter2", "db=\ufeffhunter2", "starts with a byte order mark"},
		{"db", "\xff\xfeh\x00", "db=\xff\xfeh\x00", "may be UTF-16"},
		{"db", "hunter2 ", "db=hunter2 ", "ends with white space"},
		{"-namespace blog shop:db", "x", "", "-namespace is set to blog"},
		{"db", "x", "db=x", `job "web" keeps the old value`},
		{"db hunter2", "x", "", "cannot be passed on the command line"},
		{"shop:db=hunter2", "x", "", "cannot be passed on the command line"},
		{"../db", "x", "", "invalid secret name"},
		{"db", "", "", "secret value must not be empty"},
		{"db", strings.Repeat("x", api.MaxSecretSize+1), "", "must not exceed 64 KiB"},
	} {
		var out strings.Builder
		cluster, m := &secretRecorder{}, cli.NewMeta(strings.NewReader(c.stdin), &out, &out)
		m.Getenv = func(string) string { return "" }
		m.Connect = func(string) (api.Cluster, error) { return cluster, nil }
		code := newSecretSet(m).Execute(strings.Fields(c.args))
		if cluster.stored != c.stored || (code == cli.ExitOK) != (c.stored != "") ||
			!strings.Contains(out.String(), c.says) || strings.Contains(out.String(), "hunter2") {
			t.Errorf("%s: stored %q, exit code %d, output:\n%s", c.args, cluster.stored, code, &out)
		}
	}
}

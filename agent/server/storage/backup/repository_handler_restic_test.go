//go:build integration && rclone

package backup

import (
	"context"
	"crypto/x509"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"

	"cube/agent/server/storage/backup/s3test"
)

// TestPlainResticReadsTheStore writes through the handler, and reads without it.
func TestPlainResticReadsTheStore(t *testing.T) {
	server := s3test.Start(t)
	pem, err := os.ReadFile(server.CAFile)
	check(t, err)
	config := S3Config{Address: server.Address + "/prod", KeyID: s3test.KeyID, SecretKey: s3test.Secret,
		Roots: x509.NewCertPool()}
	config.Roots.AppendCertsFromPEM(pem)
	bucket, err := NewS3(config)
	check(t, err)
	restic := func(ctx context.Context, location string, args ...string) (string, error) {
		cmd := exec.CommandContext(ctx, "restic", append(args, "--no-cache", "--cacert", server.CAFile)...)
		cmd.Env = []string{"RESTIC_REPOSITORY=" + location, "RESTIC_PASSWORD=test",
			"AWS_ACCESS_KEY_ID=" + s3test.KeyID, "AWS_SECRET_ACCESS_KEY=" + s3test.Secret}
		cmd.Stderr = t.Output()
		out, err := cmd.Output()
		return string(out), err
	}
	relayed := func(store Store, access Access, args ...string) error {
		h := RepositoryHandler(store, "volumes/db", access)
		relay := httptest.NewServer(h)
		defer relay.Close()
		return h.Run(t.Context(), func(ctx context.Context) error {
			_, err := restic(ctx, "rest:"+relay.URL, args...)
			if err == nil && args[0] == "backup" {
				err = h.Accept(ctx, h.Stored("snapshots")[0])
			}
			return err
		})
	}
	file := writeTemp(t, "orders")
	for _, store := range []Store{NewDirectory(t.TempDir()), bucket} {
		check(t, relayed(store, FullAccess, "init"))
		check(t, relayed(store, AppendOnly, "backup", file))
		check(t, relayed(store, ReadOnly, "check", "--read-data"))
		wantError(t, relayed(store, AppendOnly, "forget", "latest"), "may only delete locks")
		location := store.ResticLocation("volumes/db")
		// The refusal has killed restic, whose lock remains.
		if got, err := restic(t.Context(), location, "dump", "--no-lock", "latest", file); got != "orders" {
			t.Errorf("%s: got %q, %v", location, got, err)
		}
	}
	config.SecretKey = "wrong"
	wantError(t, relayed(newS3(config), AppendOnly, "backup", file), "check the keys in the backup block")
}

//go:build rclone

package backup

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"

	"cube/agent/server/storage/backup/s3test"
)

// TestS3WithRclone uses an independent implementation of S3, which checks signatures and checksums.
func TestS3WithRclone(t *testing.T) {
	server := s3test.Start(t)
	pem, err := os.ReadFile(server.CAFile)
	check(t, err)
	const folder = "prod/a b+c=é"
	config := S3Config{Address: server.Address + "/" + folder, Region: "eu-west-1",
		KeyID: s3test.KeyID, SecretKey: s3test.Secret, Roots: x509.NewCertPool()}
	config.Roots.AppendCertsFromPEM(pem)
	open := func(change func(*S3Config)) Store {
		c := config
		change(&c)
		store, err := NewS3(c)
		check(t, err)
		return store
	}
	store := open(func(*S3Config) {})
	testStore(t, store, filepath.Join(server.Dir, folder))

	_, err = open(func(c *S3Config) { c.Roots = nil }).List(t.Context())
	wantError(t, err, "set ca")
	_, err = open(func(c *S3Config) { c.Address = server.Address + "-typo" }).List(t.Context())
	wantError(t, err, "404 NoSuchBucket")

	wrong := open(func(c *S3Config) { c.SecretKey = "wrong" })
	const refused = "403 SignatureDoesNotMatch: check the keys in the backup block"
	_, err = wrong.List(t.Context())
	wantError(t, err, refused)
	wantError(t, wrong.Put(t.Context(), "cube-c", []byte("x")), refused)
	wantError(t, wrong.Delete(t.Context(), "cube-0000"), refused)
	_, err = store.Get(t.Context(), "cube-0000", 1)
	check(t, err)
}

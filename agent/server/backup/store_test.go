package backup

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/agent/server/backup/s3test"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %v, want one line with %q", err, want)
	}
}

// testStore checks the guarantees of the Store interface. The store must keep its files in dir.
func testStore(t *testing.T, store Store, dir string) {
	ctx := t.Context()
	if names, err := store.List(ctx); err != nil || len(names) > 0 {
		t.Fatalf("a new store has %q, %v", names, err)
	}
	content := bytes.Repeat([]byte{0, 1, 255}, 100_000)
	check(t, store.Put(ctx, "cube-a", content))
	check(t, store.Put(ctx, "other", content[:1]))
	if got, err := store.Get(ctx, "cube-a", int64(len(content))); err != nil || !bytes.Equal(got, content) {
		t.Errorf("read %d of %d bytes: %v", len(got), len(content), err)
	}
	_, err := store.Get(ctx, "cube-a", 10)
	wantError(t, err, "exceeds the limit of 10 bytes")
	check(t, store.Delete(ctx, "cube-a"))
	check(t, store.Delete(ctx, "cube-a"))
	if _, err := store.Get(ctx, "cube-a", 10); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a deleted file: %v", err)
	}

	var want []string
	for i := range 1010 { // more than one page of an S3 list
		want = append(want, fmt.Sprintf("cube-%04d", i))
		check(t, os.WriteFile(filepath.Join(dir, want[i]), nil, 0o600))
	}
	check(t, os.Mkdir(filepath.Join(dir, "cube-daily"), 0o700))
	check(t, os.WriteFile(filepath.Join(dir, "cube-daily", "cube-b"), nil, 0o600))
	got, err := store.List(ctx)
	if slices.Sort(got); err != nil || !slices.Equal(got, want) {
		t.Errorf("listed %d of %d files: %v", len(got), len(want), err)
	}
}

func TestDirectory(t *testing.T) {
	dir := t.TempDir()
	testStore(t, NewDirectory(dir), dir)
	_, err := NewDirectory(filepath.Join(dir, "unmounted")).List(t.Context())
	wantError(t, err, "the directory does not exist")
}

func TestDirectoryFilesArePrivate(t *testing.T) {
	dir := t.TempDir()
	victim, path := filepath.Join(dir, "victim"), filepath.Join(dir, "cube-a")
	check(t, errors.Join(os.WriteFile(victim, nil, 0o644), os.Symlink(victim, path+".new")))
	check(t, NewDirectory(dir).Put(t.Context(), "cube-a", []byte("state")))
	if info, err := os.Lstat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("the file is %v, %v", info, err)
	}
	if leaked, _ := os.ReadFile(victim); len(leaked) > 0 {
		t.Error("the backup was written through a planted link")
	}
}

// TestBlockedDirectory uses a named pipe as a file that blocks like one on an unreachable file server.
func TestBlockedDirectory(t *testing.T) {
	dir := t.TempDir()
	pipe := filepath.Join(dir, "cube-a")
	check(t, syscall.Mkfifo(pipe, 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error)
	go func() {
		_, err := NewDirectory(dir).Get(ctx, "cube-a", 10)
		result <- err
	}()
	writer, err := os.OpenFile(pipe, os.O_WRONLY, 0) // returns once Get has opened the pipe
	check(t, err)
	defer writer.Close()
	cancel()
	wantError(t, <-result, "canceled")
}

func TestS3(t *testing.T) {
	server := s3test.Start(t)
	pem, err := os.ReadFile(server.CAFile)
	check(t, err)
	const folder = "prod/a b+c=é"
	config := S3Config{Address: server.Address + "/" + folder, Region: "eu-west-1",
		CredentialsFile: server.CredentialsFile, Roots: x509.NewCertPool()}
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
	wantError(t, err, "set ca_file")
	_, err = open(func(c *S3Config) { c.Address = server.Address + "-typo" }).List(t.Context())
	wantError(t, err, "404 NoSuchBucket")

	server.UseSecret(t, "wrong")
	const refused = "403 SignatureDoesNotMatch: check the keys in credentials_file"
	_, err = store.List(t.Context())
	wantError(t, err, refused)
	wantError(t, store.Put(t.Context(), "cube-c", []byte("x")), refused)
	wantError(t, store.Delete(t.Context(), "cube-0000"), refused)
	server.UseSecret(t, s3test.Secret)
	_, err = store.Get(t.Context(), "cube-0000", 1)
	check(t, err)
}

// TestSignature uses the example for listing a bucket from the Amazon S3 API Reference.
func TestSignature(t *testing.T) {
	r, err := http.NewRequest(http.MethodGet, "https://examplebucket.s3.amazonaws.com/?max-keys=2&prefix=J", nil)
	check(t, err)
	keys := credentials{id: "AKIAIOSFODNN7EXAMPLE", secret: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"}
	keys.sign(r, nil, "us-east-1", time.Date(2013, 5, 24, 0, 0, 0, 0, time.UTC))
	const want = "Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"
	if got := r.Header.Get("Authorization"); !strings.HasSuffix(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCredentialsFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys")
	read := func(text string) (credentials, error) {
		check(t, os.WriteFile(path, []byte(text), 0o600))
		return readCredentials(path)
	}
	const profile = "[default]\r\naws_access_key_id = id\r\naws_secret_access_key = hunter2=\r\n"
	for _, text := range []string{profile, "export AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY='hunter2='"} {
		if got, err := read(text); err != nil || got != (credentials{id: "id", secret: "hunter2="}) {
			t.Errorf("%q: got %+v, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{"id hunter2": "must set AWS_ACCESS_KEY_ID", profile + profile: "twice"} {
		_, err := read(text)
		if wantError(t, err, want); strings.Contains(fmt.Sprint(err), "hunter2") {
			t.Errorf("the error contains the secret: %v", err)
		}
	}
}

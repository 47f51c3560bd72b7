package project

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cube/api"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/seed"
)

func TestSecretFilesStayOutOfImages(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, key := t.TempDir(), strings.Repeat("hidden", 10)
	for name, content := range map[string]string{
		".env": key, "db.env": key, ".env.local": key, "id_rsa": "-----BEGIN PRIVATE KEY-----\n" + key,
		"account.json": `{"key": "-----BEGIN PRIVATE KEY-----\n` + key, ".git": key, "password.txt": key,
		".env.example": "visible", "pem.php": `"-----BEGIN PRIVATE KEY-----\n" . $visible`,
	} {
		check(os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	root := New(dir, nil)
	root.MarkSecret([]string{filepath.Join(dir, "password.txt")})
	mount, secrets, err := root.PackMount(t.Context(), dir, nil)
	check(err)
	local, err := root.ReadSeed(t.Context(), dir, seed.Listing{})
	check(err)
	packed, err := local.Pack(t.Context(), api.SeedReplaces)
	check(err)
	if len(secrets) != 6 || len(local.Secrets) != 6 {
		t.Errorf("secret files: %v in the artifact, %v in the seed", secrets, local.Secrets)
	}
	for _, archive := range []*ociarchive.Archive{mount, packed} {
		defer archive.Close()
		manifest, err := archive.Manifest(nil)
		check(err)
		var all strings.Builder
		for _, layer := range manifest.Layers {
			content, err := archive.Open(layer.Digest)
			check(err)
			_, err = io.Copy(&all, content)
			check(err)
		}
		if strings.Contains(all.String(), "hidden") || strings.Count(all.String(), "visible") != 2 {
			t.Errorf("the image has %q", strings.ReplaceAll(all.String(), "\x00", ""))
		}
	}
	if _, err := root.ReadSeed(t.Context(), filepath.Dir(dir), seed.Listing{}); err == nil {
		t.Error("a seed outside of the project was read")
	}
}

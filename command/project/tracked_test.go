package project

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestPreviewSeesAFreshClone(t *testing.T) {
	t.Chdir(t.TempDir())
	for name := range strings.FieldsSeq("Dockerfile .env conf/app.ini conf/tls.key out/app out/dump") {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, nil, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Symlink(".env", "link"), os.Symlink(".env", ".env.review")); err != nil {
		t.Fatal(err)
	}
	root := New(".", []string{"..", "conf", "out/app"})
	root.Limit(NewTracked(".", ".env.review", func(string) ([]string, error) {
		return []string{"Dockerfile", "conf/app.ini", "link"}, nil
	}))
	for name := range strings.FieldsSeq(".env .env.review link conf/tls.key out/dump") {
		if _, err := root.Open(name); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("opening %s: got %v", name, err)
		}
	}
	build, err := root.CopyBuild(t.Context(), ".", "Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	defer build.Close()
	if got, _ := fs.Glob(os.DirFS(build.Context), "*/*"); !slices.Equal(got, []string{"conf/app.ini", "out/app"}) {
		t.Errorf("the build gets %q", got)
	}
	mount, secrets, err := root.PackMount(t.Context(), ".", nil)
	if err != nil || len(secrets) > 0 {
		t.Fatalf("the mount gets the secrets %v, and the error %v", secrets, err)
	}
	mount.Close()
}

package project

import (
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cube/jobspec"
)

func staging(allowed ...string) *Root {
	root := New(".", allowed)
	root.WithholdDotEnv(".env.staging")
	return root
}

func TestAnotherNamespaceGetsItsOwnEnvFile(t *testing.T) {
	inProject(t, map[string]string{".env": "A=hush\nB='hush\nhush='"})
	wantRefusal := func(advice string) {
		t.Helper()
		_, opened := staging("..").Open(".env")
		_, _, mounted := staging().PackMount(t.Context(), ".", nil)
		for _, err := range []error{opened, mounted} {
			if !errors.Is(err, jobspec.ErrWithheld) || !strings.HasSuffix(err.Error(), advice) {
				t.Errorf("got %v, want a refusal with %q", err, advice)
			}
		}
	}
	wantFile := func(root *Root, want string) {
		t.Helper()
		if got, err := root.Resolve(".env"); err != nil || filepath.Base(got) != want {
			t.Errorf("got %s (%v), want %s", got, err, want)
		}
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	wantRefusal("values into .env.staging")
	wantFile(staging(".env"), ".env")

	must(os.WriteFile(".env.staging", []byte("A=own"), 0o600))
	wantRefusal("also set B in .env.staging")

	must(os.WriteFile(".env.staging", []byte("A=own\nB="), 0o600))
	wantFile(staging(), ".env.staging")
	mount, files, err := staging().PackMount(t.Context(), ".", nil)
	must(err)
	mount.Close()
	own := base64.StdEncoding.EncodeToString([]byte("A=own\nB="))
	if len(files) != 2 || files[0].Name != ".env" || files[0].Data != own {
		t.Errorf("the mount gets %v", files)
	}
	if _, err := staging().CopyBuild(t.Context(), ".", "Dockerfile"); err == nil {
		t.Error("a build gets production's .env")
	}
	wantBuildGets(t, staging(".env"), ".env .env.staging")

	must(errors.Join(os.Remove(".env.staging"), os.Symlink(".env", ".env.staging")))
	wantFile(staging(), ".env")
}

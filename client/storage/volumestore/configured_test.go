package volumestore

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cube/api"
)

func TestRefresh(t *testing.T) {
	root := t.TempDir()
	for _, dir := range []string{"srv/a", "srv/b"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(root, "srv/file"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	static, _, err := Static([]Block{
		{Name: "gone", Path: root + "/srv/gone"}, {Name: "b", Path: root + "/srv/b"}, {Name: "a", Path: root +
			"/srv/a", ReadOnly: new(true)}, {Name: "file", Path: root + "/srv/file"},
	})
	if err != nil {
		t.Fatal(err)
	}
	found, err := New(t.TempDir(), static, NewGuard(nil, nil, "")).Refresh()
	for i := range found {
		found[i].ID = ""
	}
	want := []api.NodeVolume{{Name: "a", Path: root + "/srv/a", ReadOnly: true}, {Name: "b", Path: root + "/srv/b"}}
	if !slices.EqualFunc(found, want, api.NodeVolume.Same) {
		t.Errorf("found %v, want %v", found, want)
	}
	for _, said := range []string{"volume gone: ", "srv/file is not a directory"} {
		if err == nil || !strings.Contains(err.Error(), said) {
			t.Errorf("%v does not contain %q", err, said)
		}
	}
	if _, _, err := Static([]Block{{Name: "a", Path: "/x"}, {Name: "a", Path: "/y"}}); err == nil {
		t.Error("duplicate volume names were accepted")
	}
}

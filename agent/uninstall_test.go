package agent

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUninstallOnlyDeletesDataThatIsNamed(t *testing.T) {
	i := &Installation{DataDir: t.TempDir(), Client: true}
	kept := map[string]string{"volumes/db/rows": "1", "volumes/db.json": "{}", "volumes/.host-photos": "{}",
		"volumes/.trash/a/copy.json": `{"Volume": "db"}`, "volumes/.trash/a/data/rows": "0"}
	deleted := map[string]string{"volumes/logs/today": "1", "volumes/logs.json": "{}",
		"volumes/.trash/b/copy.json": `{"Volume": "logs"}`, "volumes/.trash/b/data/old": "0",
		"alloc/1/data/tmp": "1"}
	all := maps.Clone(kept)
	maps.Copy(all, deleted)
	for name, text := range all {
		path := i.path("client", name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	i.findVolumes()
	if err := i.CheckConsent([]string{".trash"}); err == nil || !strings.Contains(err.Error(), "no data named") {
		t.Errorf("consent for the trash: got %v", err)
	}
	names := []string{"logs"}
	if err := i.CheckConsent(names); err != nil {
		t.Fatal(err)
	}
	if err := i.removeState(names); err != nil {
		t.Fatal(err)
	}
	for name := range all {
		if got := exists(i.path("client", name)); got != (kept[name] != "") {
			t.Errorf("%s exists: %v", name, got)
		}
	}
}

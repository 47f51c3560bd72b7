package agent

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cube/agent/config"
	"cube/api"
	"cube/internal/lib/dirlock"
	"cube/internal/lib/stored"
)

func TestInterruptedMigrationIsRepeated(t *testing.T) {
	var ran []string
	crash := errors.New("crash")
	d := roleDir{role: api.RoleClient, path: filepath.Join(t.TempDir(), "client")}
	d.migrations = []migration{
		func(string) error { ran = append(ran, "to 2"); return nil },
		func(string) error { ran = append(ran, "to 3"); return crash },
	}
	if err := d.migrate(); !errors.Is(err, crash) {
		t.Fatalf("got %v", err)
	}
	older := d
	older.migrations = d.migrations[:1]
	if err := older.check(); !errors.Is(err, stored.ErrNewer) {
		t.Errorf("an older build's answer to a half-migrated directory: %v", err)
	}

	crash = nil
	if err := errors.Join(d.check(), d.migrate(), d.migrate()); err != nil {
		t.Fatal(err)
	}
	if want := []string{"to 2", "to 3", "to 3"}; !slices.Equal(ran, want) {
		t.Errorf("ran %q, want %q", ran, want)
	}
}

func TestNoMigrationUnderARunningAgent(t *testing.T) {
	d := roleDir{role: api.RoleClient, path: t.TempDir(), migrations: []migration{
		func(string) error { t.Error("the migration ran"); return nil }}}
	lock, err := dirlock.Take(d.path, d.role)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := d.migrate(); api.CodeOf(err) != api.CodeConflict || exists(filepath.Join(d.path, formatFile)) {
		t.Errorf("got %v, or the format has changed", err)
	}
}

func TestNewerDirectoryIsRefusedAndUntouched(t *testing.T) {
	for _, role := range []string{"server", "client"} {
		cfg := config.Dev()
		cfg.Dev = false
		cfg.Network = fakeNetwork{own: "127.0.0.1"}
		cfg.DataDir = t.TempDir()
		file := filepath.Join(cfg.DataDir, role, formatFile)
		err := errors.Join(os.Mkdir(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(`{"Format":99}`), 0o600))
		if err != nil {
			t.Fatal(err)
		}
		_, startErr := New(cfg, io.Discard)
		for _, err := range []error{CheckDataDir(cfg), startErr} {
			if err == nil || !strings.Contains(err.Error(), role+" was written by a newer version of Cube (format 99") {
				t.Errorf("%s: got %v", role, err)
			}
		}
		dirs, _ := filepath.Glob(filepath.Join(cfg.DataDir, "*"))
		files, _ := filepath.Glob(filepath.Join(cfg.DataDir, "*", "*"))
		if len(dirs) != 1 || len(files) != 1 {
			t.Errorf("%s: the data directory now has %q and %q", role, dirs, files)
		}
	}
}

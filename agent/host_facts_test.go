package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cube/internal/model"
)

func TestMeasureHost(t *testing.T) {
	dir := t.TempDir()
	if got := measureHost(t.Context(), model.HostQuery{DataDir: "/dev/shm"}).MemoryMount; got != "/dev/shm" {
		t.Errorf("the mount in memory is %q, want /dev/shm", got)
	}
	f := measureHost(t.Context(), model.HostQuery{DataDir: dir, Sync: true})
	if f.WriteError != "" || f.SyncTime <= 0 || f.Files.Used < 3 || f.Files.Free() == 0 || f.Memory.Used == 0 ||
		f.BootID == "" || f.Unit.Name != "" {
		t.Errorf("got %+v", f)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the data directory contains %v, error %v", left, err)
	}
	missing := filepath.Join(dir, "missing")
	f = measureHost(t.Context(), model.HostQuery{DataDir: missing})
	if !strings.HasPrefix(f.WriteError, missing+": no") {
		t.Errorf("got the write error %q", f.WriteError)
	}
}

func TestSystemdUnit(t *testing.T) {
	for cgroups, want := range map[string]string{
		"0::/system.slice/cube.service\n":                                       "cube.service",
		"4:memory:/\n1:name=systemd:/system.slice/cube@a.service\n":             "cube@a.service",
		"0::/user.slice/user-1000.slice/user@1000.service/app.slice/term.scope": "",
		"0::/": "",
	} {
		if got := serviceName(cgroups); got != want {
			t.Errorf("%q: got %q, want %q", cgroups, got, want)
		}
	}
	const shown = "Restart=no\nMainPID=42\nKillMode=control-group\nId=cube.service\nUnitFileState=enabled\n"
	want := model.SystemdUnit{Name: "cube.service", KillMode: "control-group", Restart: "no", UnitFileState: "enabled"}
	if got := parseUnit(shown, 42); got != want {
		t.Errorf("got %+v", got)
	}
	if got := parseUnit(shown, 43); got != (model.SystemdUnit{}) {
		t.Errorf("another program's unit was reported: %+v", got)
	}
}

package docker

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"cube/client/driver"
)

func TestVolumeIsFilledCompletelyOrNotAtAll(t *testing.T) {
	v := driver.Volume{Source: "data", Path: filepath.Join(t.TempDir(), "data")}
	if err := errors.Join(os.Mkdir(v.Path, 0o777), os.Chmod(v.Path, 0o777)); err != nil {
		t.Fatal(err)
	}
	if isNew(driver.Volume{Source: "data", Path: v.Path, Configured: true}) {
		t.Error("a directory from the node's configuration must not be filled")
	}
	fill := func(text string, fault error) error {
		return replaceEmptyDir(v.Path, func(dir string) error {
			return errors.Join(os.WriteFile(filepath.Join(dir, "file"), []byte(text), 0o644), fault)
		})
	}
	if err := fill("half", errors.New("disk full")); err == nil || !isNew(v) {
		t.Fatalf("after a failure (%v), the volume must still be new", err)
	}
	if err := errors.Join(fill("first", nil), fill("second", nil)); err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(filepath.Join(v.Path, "file"))
	if all, _ := os.ReadDir(filepath.Dir(v.Path)); string(text) != "first" || len(all) != 1 || isNew(v) {
		t.Errorf("the volume has %q, and its parent has %v", text, all)
	}
}

package volumestore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/test/storedtest"
)

func TestStoredFields(t *testing.T) {
	storedtest.KeepsFields(t, storedtest.Values{"seed": seedRecord{}, "writable": writableDir{}})
	storedtest.CheckFormat(t, "record", recordFormat, record{})
	storedtest.CheckFormat(t, "trash", recordFormat, api.TrashedCopy{})
	storedtest.CheckFormat(t, "restore", recordFormat, replacement{})
}

func TestNewerRecordsAreRefusedAndUntouched(t *testing.T) {
	const newer = `{"Format":99,"Until":"2000-01-01T00:00:00Z"}`
	n := newNode(t)
	files := []string{n.s.path("data.json"), n.s.path(hostPrefix + "assets"), n.s.trashPath("old", trashRecord)}
	for _, file := range files {
		err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(newer), 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}
	found, err := n.s.Refresh()
	if len(found) > 0 || strings.Count(fmt.Sprint(err), "newer version of Cube (format 99") != 2 {
		t.Errorf("found %+v, %v", found, err)
	}
	n.refuses(model.VolumeChange{Step: model.VolumeMake, Name: "data"}, api.CodeInternal, "newer version")
	if err := n.s.TidyTrash(t.Context()); err != nil {
		t.Error(err)
	}
	for _, file := range files {
		if text, err := os.ReadFile(file); string(text) != newer {
			t.Errorf("%s has %s, %v", file, text, err)
		}
	}
}

func TestTrashOfTheFirstRelease(t *testing.T) {
	trash := New("testdata/21961ab5", nil, NewGuard(nil, nil, "")).Trash()
	if len(trash) != 1 || trash[0].Volume != "scratch_scratch" || trash[0].Until.Sub(trash[0].At) != 5*24*time.Hour {
		t.Fatalf("got %+v", trash)
	}
	if text, err := os.ReadFile(filepath.Join(trash[0].Path, "a")); string(text) != "thrown away\n" {
		t.Errorf("got %q, %v", text, err)
	}
}

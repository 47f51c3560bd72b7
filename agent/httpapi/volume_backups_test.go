package httpapi

import (
	"cmp"
	"context"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"cube/api"
)

func (e *echo) BackUpVolume(_ context.Context, name string, of api.VolumeBackupSelector,
	progress func(api.VolumeBackupProgress), _ api.WriteMeta) ([]api.VolumeBackup, error) {
	progress(api.VolumeBackupProgress{Instance: of.Instance})
	return []api.VolumeBackup{{Volume: name}}, e.err
}

func (e *echo) ReadVolumeBackup(_ context.Context, _ string, _ api.VolumeBackupSelector,
	path string) (io.ReadCloser, error) {
	return io.NopCloser(io.MultiReader(strings.NewReader(path), iotest.ErrReader(cmp.Or(e.err, io.EOF)))), nil
}

func TestBackupThatFailsAfterProgress(t *testing.T) {
	c := start(t, &echo{err: api.Errorf(api.CodeConflict, "the second store is full")})
	seen := ""
	made, err := c.BackUpVolume(t.Context(), "shop:db", api.VolumeBackupSelector{Instance: "db[1]"},
		func(p api.VolumeBackupProgress) { seen = p.Instance }, api.WriteMeta{})
	if api.CodeOf(err) != api.CodeConflict || seen != "db[1]" || len(made) != 1 || made[0].Volume != "shop:db" {
		t.Errorf("got %+v and %v, with progress of %q", made, err, seen)
	}
}

func TestLongBackupCallIsKeptAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := httptest.NewRecorder()
		(&backupStream{w: w}).reportWhile(func() { time.Sleep(backupKeepAlive * 5 / 2) })
		if got := w.Body.String(); got != "{}\n{}\n" || !w.Flushed {
			t.Errorf("got %q", got)
		}
	})
}

func TestDamagedBackupNeverLooksComplete(t *testing.T) {
	c := start(t, &echo{err: api.Errorf(api.CodeConflict, "damaged")})
	var latest api.VolumeBackupSelector
	if _, err := c.ReadVolumeBackup(t.Context(), "db", latest, ""); api.CodeOf(err) != api.CodeConflict {
		t.Errorf("a failure before the first byte: %v", err)
	}
	body, err := c.ReadVolumeBackup(t.Context(), "db", latest, "half")
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if data, err := io.ReadAll(body); err == nil {
		t.Errorf("read %q without an error", data)
	}
}

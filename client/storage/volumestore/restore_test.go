package volumestore

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

func noError(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}

// restoreScene is a node with the configured volume "data", which has the files a and b. Its backup has b and c.
type restoreScene struct {
	*testing.T
	*Store
	data  string
	order rpc.RestoreOrder
}

func newRestoreScene(t *testing.T) *restoreScene {
	s := &restoreScene{T: t, data: t.TempDir(), order: rpc.RestoreOrder{
		Change: model.VolumeChange{Name: "data", Request: "move", Overwrite: true},
		Root:   rpc.VolumeRoot{UID: uint32(os.Getuid()), GID: uint32(os.Getgid()), Mode: 0o750}}}
	static := []api.NodeVolume{{Name: "data", Path: s.data}}
	s.Store = New(t.TempDir(), static, NewGuard(nil, static, filepath.Join(t.TempDir(), "history")))
	noError(t, os.WriteFile(s.data+"/a", []byte("old"), 0o600), os.WriteFile(s.data+"/b", []byte("old"), 0o600))
	return s
}

func (s *restoreScene) restore(failure error) error {
	return s.Restore(s.order, func(dir string, _ func(int64)) error {
		return errors.Join(os.WriteFile(dir+"/b", []byte("new"), 0o600), os.WriteFile(dir+"/c", []byte("new"), 0o600),
			failure)
	})
}

func (s *restoreScene) step(step model.VolumeStep) *model.VolumeDone {
	s.Helper()
	s.order.Change.Step = step
	done, err := s.Change(s.order.Change)
	noError(s.T, err)
	return done
}

func (s *restoreScene) want(want string) {
	s.Helper()
	entries, _ := os.ReadDir(s.data)
	var got []string
	for _, e := range entries {
		text, _ := os.ReadFile(filepath.Join(s.data, e.Name()))
		got = append(got, e.Name()+"="+string(text))
	}
	if strings.Join(got, " ") != want {
		s.Fatalf("the volume has %v, want %s", got, want)
	}
}

func TestRestoreChangesNothingUntilInstalled(t *testing.T) {
	s := newRestoreScene(t)
	s.order.Change.Overwrite = false
	wantError(t, s.restore(nil), "contains data")
	s.order.Change.Overwrite = true
	for failure, code := range map[error]api.Code{syscall.ENOSPC: api.CodeConflict,
		io.ErrUnexpectedEOF: api.CodeUnavailable} {
		if err := s.restore(failure); api.CodeOf(err) != code {
			t.Errorf("got %v, want code %s", err, code)
		}
		s.want("a=old b=old")
	}
	noError(t, s.restore(nil))
	s.step(model.VolumeDiscard)
	s.step(model.VolumeInstall)
	s.want("a=old b=old")

	noError(t, s.restore(nil))
	s.Store = New(s.dir, s.static, s.guard)
	if done := s.step(model.VolumeProgress); !done.Received || done.Volume.Path != s.data {
		t.Fatalf("after a restart: %+v", done)
	}
	s.step(model.VolumeInstall)
	s.step(model.VolumeInstall)
	s.step(model.VolumeDiscard)
	s.want("b=new c=new")
	if info, _ := os.Stat(s.data); info.Mode().Perm() != 0o750 {
		t.Errorf("the directory has mode %v", info.Mode())
	}
}

func TestRestoreCreatesAVolume(t *testing.T) {
	s := newRestoreScene(t)
	s.order.Change.Name = "other"
	noError(t, s.restore(nil))
	s.data = s.step(model.VolumeInstall).Volume.Path
	s.want("b=new c=new")

	// The next restore keeps out of the volume, where an instance can go on writing.
	s.order.Change.Request = "next"
	s.order.Change.Overwrite = false
	noError(t, os.Remove(s.data+"/b"), os.Remove(s.data+"/c"), s.restore(nil), os.WriteFile(s.data+"/d", nil, 0o600))
	s.want("d=")
	_, err := s.progress(s.order.Change)
	wantError(t, err, "contains data")
	s.step(model.VolumeDiscard)
	s.order.Change.Overwrite = true
	noError(t, s.restore(nil))
	s.step(model.VolumeInstall)
	s.want("b=new c=new")
}

func TestReplacementSurvivesACrashAtEveryStep(t *testing.T) {
	for done := 1; done <= 7; done++ {
		s := newRestoreScene(t)
		noError(t, s.restore(nil))
		work := filepath.Join(s.data, restoreDir)
		for _, rename := range [][2]string{
			{s.path(phaseStaged + "data"), s.path(phaseClearing + "data")},
			{s.data + "/a", work + "/old/a"}, {s.data + "/b", work + "/old/b"},
			{s.path(phaseClearing + "data"), s.path(phaseFilling + "data")},
			{work + "/new/b", s.data + "/b"}, {work + "/new/c", s.data + "/c"},
			{s.path(phaseFilling + "data"), s.path(phaseCleaning + "data")},
		}[:done] {
			noError(t, os.Rename(rename[0], rename[1]))
		}
		s.Store = New(s.dir, s.static, s.guard)
		if done < 7 { // The disk is mounted late.
			noError(t, os.Rename(s.data, s.data+".away"), os.Mkdir(s.data, 0o700))
			if found, _ := s.Refresh(); len(found) > 0 {
				t.Errorf("after %d steps, the node offers half a volume", done)
			}
			noError(t, os.Remove(s.data), os.Rename(s.data+".away", s.data))
		}
		_, err := s.Refresh()
		noError(t, err)
		s.want("b=new c=new")
		s.stageTrash()
		s.step(model.VolumeInstall)
		s.want("a=old b=old")
	}
}

func TestUnmountedDisk(t *testing.T) {
	s := newRestoreScene(t)
	noError(t, s.BeginBackup(s.static[0], false), s.BeginBackup(s.static[0], false))
	noError(t, os.WriteFile(s.path(mountPrefix+"data"), []byte(resolve(s.data)), 0o600))
	wantError(t, s.BeginBackup(s.static[0], false), "not mounted")
	wantError(t, s.restore(nil), "not mounted")
}

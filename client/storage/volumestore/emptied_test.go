package volumestore

import (
	"os"
	"testing"

	"cube/api"
	"cube/internal/model"
)

// wipe removes the volume's files after the node has seen them.
func (s *restoreScene) wipe() {
	_, err := s.Refresh()
	noError(s.T, err, os.Remove(s.data+"/a"), os.RemoveAll(s.data+"/b"))
}

func TestEmptiedVolumeWithBackupsDoesNotStart(t *testing.T) {
	for _, s := range []*restoreScene{newRestoreScene(t), newCreatedScene(t)} {
		name := s.order.Change.Name
		s.wipe()
		s.Store = New(s.dir, s.static, s.guard)
		s.order.Change.Copy = s.step(model.VolumeProgress).Volume.ID
		wantError(t, s.AdmitStart(name, true), "is now empty")

		noError(t, os.WriteFile(s.data+"/a", nil, 0o600), s.AdmitStart(name, true)) // The disk is mounted again.
		s.wipe()
		if s.volume(name).Emptied {
			t.Error("the files have not lifted the mark")
		}
		wantError(t, s.AdmitStart(name, true), "is now empty")
		if s.step(model.VolumeRenew).Volume.ID == s.order.Change.Copy {
			t.Error("the empty volume passes for the old data")
		}
		noError(t, s.AdmitStart(name, true))
	}
}

func TestEmptiedVolumeWithoutBackupsStarts(t *testing.T) {
	s := newRestoreScene(t)
	s.wipe()
	noError(t, s.AdmitStart("data", false))
	first := s.record("data").StartedEmpty
	noError(t, s.AdmitStart("data", false))
	if second := s.record("data").StartedEmpty; first.IsZero() || second != first {
		t.Errorf("two starts are reported at %v and %v, want one report", first, second)
	}
}

func TestBorrowerDoesNotStartOnAnEmptiedVolumeWithBackups(t *testing.T) {
	s := newRestoreScene(t)
	s.wipe()
	noError(t, s.BeginBackup(s.static[0], false))
	wantError(t, s.AdmitStart("data", false), "is now empty")
}

// swap puts an empty directory in the place of dir, which gets the suffix .old.
func (s *restoreScene) swap(dir string) {
	_, err := s.Refresh()
	noError(s.T, err, os.Rename(dir, dir+".old"), os.Mkdir(dir, 0o700))
	if identify(dir).Created == 0 {
		s.Fatal("the file system of TMPDIR doesn't record when a directory was created")
	}
	for identify(dir) == identify(dir+".old") { // The kernel's clock ticks every few milliseconds.
		noError(s.T, os.Remove(dir), os.Mkdir(dir, 0o700))
	}
}

func TestSwappedDirectoryDoesNotStart(t *testing.T) {
	for _, s := range []*restoreScene{newRestoreScene(t), newCreatedScene(t)} {
		name := s.order.Change.Name
		s.swap(s.data)
		wantError(t, s.AdmitStart(name, false), "not the directory")
		noError(t, os.WriteFile(s.data+"/stray", nil, 0o600))
		s.Store = New(s.dir, s.static, s.guard)
		_, err := s.Refresh()
		wantError(t, s.AdmitStart(name, false), "not the directory")
		wantError(t, s.BeginBackup(api.NodeVolume{Name: name, Path: s.data}, false), "not the directory")
		noError(t, err, os.RemoveAll(s.data), os.Rename(s.data+".old", s.data), s.AdmitStart(name, false))

		s.swap(s.data)
		s.order.Change.Copy = s.record(name).ID
		s.step(model.VolumeRenew)
		noError(t, s.AdmitStart(name, true))
	}
}

func TestCopyOfTheWholeStoreStarts(t *testing.T) {
	s := newCreatedScene(t)
	s.swap(s.dir)
	noError(t, os.CopyFS(s.dir, os.DirFS(s.dir+".old")), s.AdmitStart(s.order.Change.Name, true))
}

package volumestore

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/internal/model"
)

// newCreatedScene is like newRestoreScene, with a volume that Cube has created.
func newCreatedScene(t *testing.T) *restoreScene {
	s := newRestoreScene(t)
	s.order.Change = model.VolumeChange{Name: "made", Overwrite: true}
	s.data = s.step(model.VolumeMake).Volume.Path
	s.order.Change.Request = "move"
	noError(t, os.WriteFile(s.data+"/a", []byte("old"), 0o600), os.WriteFile(s.data+"/b", []byte("old"), 0o600))
	return s
}

// stageTrash prepares to recover the only copy in the trash.
func (s *restoreScene) stageTrash() {
	s.Helper()
	trash := s.Trash()
	if len(trash) != 1 {
		s.Fatalf("the trash has %+v", trash)
	}
	s.order.Trashed = trash[0].ID
	s.order.Change.Request += "+"
	noError(s.T, s.Restore(s.order, nil))
}

func TestRestoreCanBeUndoneAndRedone(t *testing.T) {
	for _, s := range []*restoreScene{newRestoreScene(t), newCreatedScene(t)} {
		noError(t, os.Chmod(s.data, 0o711), s.restore(nil))
		s.step(model.VolumeInstall)
		s.stageTrash()
		s.step(model.VolumeDiscard)
		noError(t, s.TidyTrash(t.Context()))
		s.want("b=new c=new")

		s.stageTrash()
		s.step(model.VolumeInstall)
		s.want("a=old b=old")
		if info, _ := os.Stat(s.data); info.Mode().Perm() != 0o711 {
			t.Errorf("the directory has mode %v", info.Mode())
		}
		s.stageTrash()
		s.step(model.VolumeInstall)
		s.want("b=new c=new")
	}
}

func TestDeletedVolumeComesBackUntilItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newCreatedScene(t)
		remove := func(age time.Duration) {
			s.step(model.VolumeWithdraw)
			s.step(model.VolumeRemove)
			time.Sleep(age)
			noError(t, s.TidyTrash(t.Context()))
		}
		remove(api.TrashRetention - time.Minute)
		s.stageTrash()
		time.Sleep(time.Hour) // It must not expire halfway.
		noError(t, s.TidyTrash(t.Context()))
		s.step(model.VolumeInstall)
		s.want("a=old b=old")

		remove(api.TrashRetention + time.Minute)
		if left, _ := filepath.Glob(s.trashPath("*")); len(left) > 0 {
			t.Errorf("the trash still has %v", left)
		}
	})
}

func TestUnusableTrashAsks(t *testing.T) {
	s := newCreatedScene(t)
	noError(t, os.WriteFile(s.path(trashDir), nil, 0o600))
	wantError(t, s.restore(nil), "-no-undo")
	s.order.Change.NoUndo = true
	noError(t, s.restore(nil))
	s.step(model.VolumeInstall)
	s.want("b=new c=new")
}

func TestOnlyDataThatCrowdsTheDiskAsks(t *testing.T) {
	for _, c := range []struct {
		size, free int64 // of 1,000
		want       bool
	}{{400, 100, false}, {20, 90, true}, {1, 50, false}, {30, 20, true}, {30, -10, true}} {
		if got := causesShortage(c.size, c.free, 1000); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

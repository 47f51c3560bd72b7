package volume

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"cube/internal/lib/model"
)

// wipe removes the volume's files after the node has seen them.
func (s *restoreScene) wipe() {
	_, err := s.Find()
	noError(s.T, err, os.Remove(s.data+"/a"), os.RemoveAll(s.data+"/b"))
}

func TestEmptiedVolumeDoesNotStart(t *testing.T) {
	for _, s := range []*restoreScene{newRestoreScene(t), newCreatedScene(t)} {
		name := s.order.Change.Name
		s.wipe()
		s.Store = New(s.dir, s.static, s.guard)
		s.order.Change.Copy = s.step(model.VolumeProgress).Volume.ID
		wantError(t, s.CheckStart(name, false), "is now empty")

		noError(t, os.WriteFile(s.data+"/a", nil, 0o600), s.CheckStart(name, false)) // The disk is mounted again.
		s.wipe()
		if s.volume(name).Emptied {
			t.Error("the files have not lifted the mark")
		}
		wantError(t, s.CheckStart(name, false), "is now empty")
		if s.step(model.VolumeRenew).Volume.ID == s.order.Change.Copy {
			t.Error("the empty volume passes for the old data")
		}
		noError(t, s.CheckStart(name, true))
	}
}

func TestProgramMayEmptyItsVolume(t *testing.T) {
	running := []string{"data"}
	for _, empty := range []func(*restoreScene){
		func(s *restoreScene) { s.WatchStop(s.static, s.wipe) },
		func(s *restoreScene) {
			s.wipe()
			s.WatchWriters(running)
			time.Sleep(emptyDelay)
			s.WatchWriters(running)
		},
		func(s *restoreScene) {
			s.wipe()
			s.WatchWriters(running)
			noError(s.T, os.WriteFile(s.data+"/a", nil, 0o600))
			s.WatchWriters(running)
			s.wipe()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newRestoreScene(t)
			empty(s)
			noError(t, s.CheckStart("data", false))
			wantError(t, s.CheckStart("data", true), "is now empty")
		})
	}
}

package volumestore

import (
	"os"
	"path/filepath"
	"testing"

	"cube/internal/model"
)

func (n *node) garbage() []string {
	found, _ := filepath.Glob(n.s.path(garbagePrefix + "*/file"))
	return found
}

// withdrawn returns a node whose volume db has a file, and may be removed.
func withdrawn(t *testing.T) *node {
	n := newNode(t)
	n.change(model.VolumeChange{Step: model.VolumeMake, Name: "db"})
	if err := os.WriteFile(n.s.path("db/file"), []byte("rows"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.change(model.VolumeChange{Step: model.VolumeWithdraw, Name: "db"})
	return n
}

var removeForGood = model.VolumeChange{Step: model.VolumeRemove, Name: "db", NoUndo: true}

func TestRemovalFreesTheRoomBeforeItReturns(t *testing.T) {
	n := withdrawn(t)
	n.change(removeForGood)
	if left, _ := os.ReadDir(n.s.dir); len(left) != 1 || left[0].Name() != ".host-assets" {
		t.Errorf("the store still has %v", left)
	}
}

func TestNoTreeIsDeletedUnderTheLock(t *testing.T) {
	n := withdrawn(t)
	if _, err := n.s.change(removeForGood); err != nil {
		t.Fatal(err)
	}
	if len(n.garbage()) != 1 {
		t.Fatal("the files were deleted while all volumes were locked")
	}

	n.start() // The agent has died before it could delete them, and the name is used again.
	n.change(model.VolumeChange{Step: model.VolumeMake, Name: "db"})
	if !isEmpty(n.s.path("db")) {
		t.Error("the new volume has the old files")
	}
	if err := n.s.TidyTrash(t.Context()); err != nil || len(n.garbage()) > 0 {
		t.Errorf("TidyTrash has left %v: %v", n.garbage(), err)
	}
	n.offers("assets read-only, db")
}

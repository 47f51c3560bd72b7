package volumestore

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/internal/model"
)

// node simulates a node with volumes.
type node struct {
	*testing.T
	dir string
	s   *Store
}

func (n *node) offers(want string) {
	n.Helper()
	found, err := n.s.Refresh()
	var all []string
	for _, v := range found {
		if v.ReadOnly {
			v.Name += " read-only"
		}
		all = append(all, v.Name)
	}
	if got := strings.Join(all, ", "); got != want || err != nil {
		n.Errorf("Refresh = %q, %v; want %q", got, err, want)
	}
}

func (n *node) change(c model.VolumeChange) *model.VolumeDone {
	n.Helper()
	done, err := n.s.Change(c)
	if err != nil {
		n.Fatalf("%+v: %v", c, err)
	}
	return done
}

func (n *node) refuses(c model.VolumeChange, code api.Code, says string) {
	n.Helper()
	if _, err := n.s.Change(c); api.CodeOf(err) != code || !strings.Contains(fmt.Sprint(err), says) {
		n.Errorf("%+v: %v; want %s containing %q", c, err, code, says)
	}
}

func newNode(t *testing.T) *node {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "assets"), 0o755); err != nil {
		t.Fatal(err)
	}
	n := &node{T: t, dir: dir}
	n.start()
	return n
}

// start simulates an agent restart.
func (n *node) start() {
	n.s = New(filepath.Join(n.dir, "volumes"), []api.NodeVolume{{Name: "assets", Path: filepath.Join(n.dir, "assets"),
		ReadOnly: true}}, NewGuard(nil, nil, ""))
}

func TestLifecycle(t *testing.T) {
	n := newNode(t)
	n.offers("assets read-only")
	order := model.VolumeChange{Step: model.VolumeMake, Name: "data", By: "ann@host", Request: "r1"}
	done := n.change(order)
	if v := done.Volume; done.Kept || v.IsConfigured() || v.Made.By != "ann@host" ||
		v.Path != filepath.Join(n.dir, "volumes", "data") {
		t.Errorf("made: %+v, %+v", done, v.Made)
	}
	if info, err := os.Stat(done.Volume.Path); err != nil || info.Mode().Perm() != 0o777 {
		t.Errorf("the directory: %v, %v", info, err)
	}
	n.change(model.VolumeChange{Step: model.VolumeMake, Name: "one"})
	n.change(model.VolumeChange{Step: model.VolumeMake, Name: "still", ReadOnly: true})
	const all = "assets read-only, data, one, still read-only"
	n.offers(all)
	file := filepath.Join(done.Volume.Path, "deep", "file")
	if err := os.Mkdir(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte("kept"), 0o600); err != nil {
		t.Fatal(err)
	}

	n.start()
	n.offers(all)
	// Retry the request, as if the answer had been lost.
	n.change(order)
	n.refuses(model.VolumeChange{Step: model.VolumeMake, Name: "data", Request: "r2"}, api.CodeConflict,
		"volume data already exists")

	n.refuses(model.VolumeChange{Step: model.VolumeRemove, Name: "data", NoUndo: true}, api.CodeConflict, "Try again")
	n.change(model.VolumeChange{Step: model.VolumeWithdraw, Name: "data"})
	n.offers("assets read-only, one, still read-only")
	trashed := n.change(model.VolumeChange{Step: model.VolumeRemove, Name: "data"}).Trashed
	n.refuses(model.VolumeChange{Step: model.VolumeWithdraw, Name: "data"}, api.CodeNotFound, "volume data not found")
	n.start()
	n.offers("assets read-only, one, still read-only")

	if done := n.change(model.VolumeChange{Step: model.VolumeMake, Name: "data"}); !isEmpty(done.Volume.Path) {
		t.Error("a new volume has the data of the deleted one")
	}
	if b, err := os.ReadFile(trashed.Path + "/deep/file"); err != nil || string(b) != "kept" {
		t.Errorf("the file holds %q, %v", b, err)
	}
	n.change(model.VolumeChange{Step: model.VolumeWithdraw, Name: "data"})
	noError(t, os.Mkdir(filepath.Dir(file), 0o700))
	if done := n.change(model.VolumeChange{Step: model.VolumeRemove, Name: "data", NoUndo: true}); done.Trashed != nil {
		t.Error("deleted data was reported as kept")
	}
	left, err := filepath.Glob(filepath.Join(n.dir, "volumes", "*"))
	if want := "[.host-assets .trash one one.json still still.json]"; err != nil ||
		strings.ReplaceAll(fmt.Sprint(left), n.dir+"/volumes/", "") != want {
		t.Errorf("remaining: %v, %v; want %s", left, err, want)
	}
}

func TestWithdrawalExpires(t *testing.T) {
	n := newNode(t)
	synctest.Test(t, func(*testing.T) {
		n.change(model.VolumeChange{Step: model.VolumeMake, Name: "data"})
		n.change(model.VolumeChange{Step: model.VolumeWithdraw, Name: "data"})
		n.change(model.VolumeChange{Step: model.VolumeOffer, Name: "data"})
		n.offers("assets read-only, data")
		n.change(model.VolumeChange{Step: model.VolumeWithdraw, Name: "data"})
		time.Sleep(withdrawTime)
		n.refuses(model.VolumeChange{Step: model.VolumeRemove, Name: "data"}, api.CodeConflict,
			"still available to tasks")
		n.offers("assets read-only, data")
	})
}

func TestInvalidChanges(t *testing.T) {
	n := newNode(t)
	for _, name := range []string{"", "../client", "a/b", ".hidden", "Data", strings.Repeat("x", 300)} {
		n.refuses(model.VolumeChange{Step: model.VolumeMake, Name: name}, api.CodeInvalid, "volume name ")
	}
	n.refuses(model.VolumeChange{Step: model.VolumeMake, Name: "assets"}, api.CodeConflict,
		"in this node's configuration")
	n.refuses(model.VolumeChange{Step: model.VolumeWithdraw, Name: "assets"}, api.CodeConflict, "must be removed there")
	n.refuses(model.VolumeChange{Step: model.VolumeRemove, Name: "nothing"}, api.CodeNotFound, "volume nothing not found")
	n.change(model.VolumeChange{Step: model.VolumeMake, Name: "data"})
	n.refuses(model.VolumeChange{Step: "paint", Name: "data"}, api.CodeNotSupported, "upgrade the agent")
	n.offers("assets read-only, data")
}

func TestUnavailableVolumes(t *testing.T) {
	n := newNode(t)
	for _, name := range []string{"spoilt", "gone", "fine", "mine"} {
		n.change(model.VolumeChange{Step: model.VolumeMake, Name: name})
	}
	volumes := filepath.Join(n.dir, "volumes")
	if err := os.WriteFile(filepath.Join(volumes, "spoilt.json"), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(volumes, "gone")); err != nil {
		t.Fatal(err)
	}
	n.s = New(volumes, []api.NodeVolume{{Name: "mine", Path: n.dir}}, NewGuard(nil, nil, ""))
	found, err := n.s.Refresh()
	if len(found) != 2 || found[0].Name != "fine" || found[1].Path != n.dir {
		t.Errorf("it offers %+v", found)
	}
	for _, want := range []string{"volume spoilt: failed to read ", "volume gone: stat ",
		"volume mine is overridden by a volume"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not contain %q", err, want)
		}
	}
	n.refuses(model.VolumeChange{Step: model.VolumeMake, Name: "spoilt"}, api.CodeInternal,
		"failed to read volume spoilt")
	n.change(model.VolumeChange{Step: model.VolumeMake, Name: "new"})
	if err := os.WriteFile(filepath.Join(volumes, "spoilt.json"), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.change(model.VolumeChange{Step: model.VolumeMake, Name: "gone"}) // the deleted directory is created again
	if found, _ := n.s.Refresh(); len(found) != 5 {
		t.Errorf("it offers %+v", found)
	}
}

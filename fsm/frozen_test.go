package fsm

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"cube/api"
	"cube/internal/model"
	"cube/internal/test/storedtest"
)

var freeze = flag.Bool("freeze", false, "record the logs of all tests, so that this FSM version can be frozen")

const (
	// frozenDir has the recorded logs and the stored fields of each frozen state version. The names include the hash,
	// so a build with other rules can't record over them.
	frozenDir = "testdata/frozen"
	// maxFrozenLog leaves out the tests of large clusters, which repeat a few commands many times.
	maxFrozenLog = 64 << 10
)

// TestFrozenVersions holds this build to the rules of every release.
func TestFrozenVersions(t *testing.T) {
	equal(t, "the steps in migrations lead to", migrations.Latest(), int(LatestVersion))
	for version := uint16(1); version <= LatestVersion; version++ {
		l, frozen := frozenVersions()[version]
		switch {
		case !frozen && version < LatestVersion:
			t.Errorf("freeze FSM version %d before you raise LatestVersion: see DESIGN.md", version)
		case frozen && version == LatestVersion && l.hash != versionHash():
			t.Errorf("FSM version %d is frozen, but version.sum has changed: raise LatestVersion", version)
		case frozen:
			name := filepath.Join(frozenDir, StateVersion(version))
			storedtest.Compare(t, name+".fields", storedtest.Fields(migrations, int(version), storedValues(version)))
			if err := replayFrozen(t, readArchive(t, name+".tar.zst"), version); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestFirstVersionIsThatOfTheFirstRelease(t *testing.T) {
	equal(t, "what 21961ab5 prints", StateVersion(1), "1.1.1-81d0ac63bd0a")
}

// storedValues returns everything that an FSM version stores as JSON.
func storedValues(version uint16) storedtest.Values {
	values := storedtest.Values{"audit": api.AuditEntry{}, "verdict": Verdict{}, "explanation": api.Explanation{}}
	for kind, c := range commandTypes[:layoutOf(version).lastCommand+1] {
		if Kind(kind).known() && !c.matches(&CommitPlan{}) && !c.matches(&UpdateStatuses{}) {
			values[fmt.Sprintf("command%d", kind)] = c.newBody()
		}
	}
	for section, row := range map[uint8]any{
		1: api.Ancestry{}, 4: api.Node{}, 5: api.Job{}, 9: api.Evaluation{}, 11: model.Deployment{},
		12: model.TimelineEntry{}, 14: model.Rebalance{}, 15: slotBinding{}, 16: api.VolumeMove{}, 17: trustRow{},
		18: api.Grant{}, 20: api.Quota{}, 21: Secret{}, 22: StoredToken{}, 23: certificateRow{}, 24: api.Image{},
		25: notificationQueue{}, 26: api.Settings{}, 28: BackedUpVolume{}, 29: maintenance{}, 30: api.Volume{},
		31: api.RouteFailure{}, 32: model.RefusedUpload{}, 33: previewTable{}, 34: api.WriteLock{},
		35: api.HostBinding{}, 36: hold{}, 37: model.ProblemRecord{},
	} {
		if section <= layoutOf(version).lastSection {
			values[fmt.Sprintf("section%d", section)] = row
		}
	}
	return values
}

func TestFrozenLogsNoticeAnotherOutcome(t *testing.T) {
	equal(t, "passes without logs", replayFrozen(t, nil, LatestVersion) == nil, false)
	c := story(t)
	files := map[string][]byte{"a.log": joinLog(c.log), "a.snapshot": persisted(t, c.m.Snapshot())}
	equal(t, "the error", replayFrozen(t, files, LatestVersion), nil)

	c.log[len(c.log)-1] = encoded(t, &Command{Body: &Reap{}})
	files["a.log"] = joinLog(c.log)
	equal(t, "passes with another state", replayFrozen(t, files, LatestVersion) == nil, false)
}

// recordWhenFreezing saves the cluster's log at the end of the test, if -freeze is set. The golden stories alone cover
// too few rules.
func (c *cluster) recordWhenFreezing() {
	t, ok := c.t.(*testing.T)
	if !ok || !*freeze {
		return
	}
	if _, frozen := frozenVersions()[LatestVersion]; frozen {
		t.Fatalf("FSM version %d is already frozen", LatestVersion)
	}
	t.Cleanup(func() {
		if len(bytes.Join(c.log, nil)) <= maxFrozenLog {
			recordFrozen(t, filepath.Join(frozenDir, StateVersion(LatestVersion)), c.log)
		}
	})
}

// recordFrozen writes a log and the state that it leads to.
func recordFrozen(t *testing.T, dir string, log [][]byte) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	test, _, _ := strings.Cut(t.Name(), "/")
	file := filepath.Join(dir, fmt.Sprintf("%s-%.4x", test, sha256.Sum256(bytes.Join(log, nil))))
	writeGolden(t, file, &cluster{log: log, m: replay(t, newAt(LatestVersion), log, 0)})
}

// readArchive returns the files in a tar.zst by their names.
func readArchive(t *testing.T, file string) map[string][]byte {
	compressed, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := zstd.DecodeTo(nil, compressed)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for archive := tar.NewReader(bytes.NewReader(raw)); ; {
		header, err := archive.Next()
		if err == io.EOF {
			return files
		}
		if err == nil {
			files[header.Name], err = io.ReadAll(archive)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// replayFrozen returns an error unless each log among the files leads to the snapshot next to it.
func replayFrozen(t *testing.T, files map[string][]byte, version uint16) error {
	logs := 0
	for _, file := range slices.Sorted(maps.Keys(files)) {
		if name, isLog := strings.CutSuffix(file, ".log"); isLog {
			logs++
			log := splitLog(t, file, files[file], version)
			if err := checkOutcome(t, replay(t, newAt(version), log, 0), files[name+".snapshot"]); err != nil {
				return fmt.Errorf("FSM version %d, %s: %w", version, file, err)
			}
		}
	}
	if logs == 0 {
		return fmt.Errorf("FSM version %d has no logs: see DESIGN.md", version)
	}
	return nil
}

// checkOutcome compares byte for byte, because until the switch, snapshots also go to servers with the old build.
func checkOutcome(t *testing.T, replayed *Machine, snapshot []byte) error {
	loaded := New()
	if err := loaded.Restore(bytes.NewReader(snapshot)); err != nil {
		return err
	}
	if !bytes.Equal(persisted(t, replayed.Snapshot()), snapshot) {
		return errors.New("the log leads to another state now: keep the old behavior for this version")
	}
	switched := withVersion(loaded, LatestVersion)
	if hex(switched) != hex(withVersion(replayed, LatestVersion)) {
		return errors.New("servers would differ after the switch: Apply stores something that the old format drops")
	}
	if !bytes.Equal(persisted(t, withVersion(restored(t, switched), loaded.FSMVersion())), snapshot) {
		return errors.New("a part of the snapshot is lost on its way into the latest format")
	}
	return nil
}

func withVersion(m *Machine, version uint16) *Snapshot {
	s := *m.Snapshot()
	s.fsmVersion = version
	return &s
}

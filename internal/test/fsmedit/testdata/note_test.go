package fsm

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"cube/api"
	"cube/internal/test/storedtest"
)

const previous = LatestVersion - 1

// All that the first release and the unedited build have recorded still leads to the same bytes.
func TestNextVersionKeepsTheOldOnes(t *testing.T) {
	first := filepath.Join(frozenDir, StateVersion(1))
	storedtest.Compare(t, first+".fields", storedtest.Fields(migrations, 1, storedValues(1)))
	equal(t, "the first release", replayFrozen(t, readArchive(t, first+".tar.zst"), 1), nil)

	golden := map[string][]byte{}
	files, _ := filepath.Glob("testdata/*.*")
	for _, file := range files {
		golden[file], _ = os.ReadFile(file)
	}
	equal(t, "the previous version", replayFrozen(t, golden, previous), nil)

	undeclared := storedtest.Fields(migrations[:previous-1], 1, storedValues(1))
	equal(t, "passes without the migration", slices.Equal(undeclared, storedtest.Fields(migrations, 1, storedValues(1))), false)
}

func TestNextVersionTakesEffectAtTheSwitch(t *testing.T) {
	old, err := os.ReadFile("testdata/secret.snapshot")
	equal(t, "read", err, nil)
	m := New()
	equal(t, "restore", m.Restore(bytes.NewReader(old)), nil)
	secrets := slices.Collect(m.Snapshot().Secrets())
	equal(t, "the renamed field is filled", len(secrets[0].Versions) > 0, true)

	var entry []byte
	submit := func(id string, b Body) Result {
		entry, err = (&Command{RequestID: id, Body: b}).EncodeFor(m.FSMVersion())
		if err != nil {
			return Result{Err: err}
		}
		c, err := Decode(entry)
		equal(t, "decode", err, nil)
		return m.Apply(m.Snapshot().Index()+1, c)
	}
	blue := testJob("blue", api.JobService, 1)
	blue.Tasks[0].Colour = "blue"
	novelties := map[string]Body{"Colour": &RegisterJobs{Jobs: []*api.Job{blue}}, "put-note": &PutNote{"hello"}}
	cordon := &SetEligibility{Node: "n9", Ineligible: true}

	for name, b := range novelties {
		err := submit("", b).Err
		if api.CodeOf(err) != api.CodeIncompatible || !strings.Contains(err.Error(), name+" until all servers are upgraded") {
			t.Errorf("%s before the switch: %v", name, err)
		}
	}
	equal(t, "register", submit("", &RegisterNode{Node: testNode("n9"), Ready: true}).Err, nil)
	equal(t, "cordon", submit("r1", cordon).Err, nil)
	equal(t, "the entry has the old name", bytes.Contains(entry, []byte(`"Node":"n9"`)), true)

	equal(t, "switch", submit("", &RaiseFSMVersion{Version: LatestVersion}).Err, nil)
	equal(t, "a retry is recognized", submit("r1", cordon).Replayed, true)
	equal(t, "the entry has the new name", bytes.Contains(entry, []byte(`"Machine":"n9"`)), true)
	for name, b := range novelties {
		equal(t, name, submit("", b).Err, nil)
	}
	equal(t, "the snapshot has the new name", bytes.Contains(persisted(t, m.Snapshot()), []byte(`"History":`)), true)
	after := restored(t, m.Snapshot()).Snapshot()
	equal(t, "the new table", strings.Join(after.notes, ""), "hello")
	equal(t, "the new field", after.currentJob("blue").Tasks[0].Colour, "blue")
	equal(t, "the secrets", reflect.DeepEqual(slices.Collect(after.Secrets()), secrets), true)
}

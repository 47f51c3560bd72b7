package generation

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
)

const key = "k"

func at(n byte) Machine { return Machine{Address: netip.AddrFrom4([4]byte{10, 0, 0, n})} }

func noError(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// run lets a member check in and advance a few times.
func run(t *testing.T, c *Counter, table *Table) {
	t.Helper()
	for range 3 {
		c.Note(table.CheckIn(key, c.Claim()))
		noError(t, c.Advance())
	}
}

// snapshot copies a member's directory.
func snapshot(t *testing.T, c *Counter) string {
	dir := t.TempDir()
	noError(t, os.CopyFS(dir, os.DirFS(c.dir)))
	return dir
}

func started(t *testing.T) (*Counter, *Table) {
	c, table := Open(t.TempDir(), key, at(1), true), OpenTable(t.TempDir(), true)
	run(t, c, table)
	return c, table
}

func TestOnlyAnOlderDiskAtAnotherAddressIsACopy(t *testing.T) {
	c, table := started(t)
	old := snapshot(t, c)
	run(t, c, table)
	noError(t, table.Save())
	table = OpenTable(filepath.Dir(table.path), true)
	for name, test := range map[string]struct {
		dir     string
		address byte
		want    Status
	}{
		"a restart":            {c.dir, 1, NoObjection},
		"a new address":        {c.dir, 2, NoObjection},
		"a rollback in place":  {old, 1, NoObjection},
		"a snapshot elsewhere": {old, 2, Copy},
	} {
		if got := table.Judge(key, Open(test.dir, key, at(test.address), true).Claim()); got.Status != test.want {
			t.Errorf("%s: got %+v, want %s", name, got, test.want)
		}
	}
}

func TestDiskThatWasRolledBackCatchesUp(t *testing.T) {
	c, table := started(t)
	old := snapshot(t, c)
	for range 5 {
		run(t, c, table)
	}
	run(t, Open(old, key, at(1), true), table)
	if got := table.Judge(key, Open(old, key, at(2), true).Claim()); got.Status == Copy {
		t.Error("the machine can't move after a rollback")
	}
	if got := table.Judge(key, Open(c.dir, key, at(2), true).Claim()); got.Status != Copy {
		t.Error("the disk from before the rollback can take over")
	}
}

func TestOnlyWrittenAndRecordedGenerationsCount(t *testing.T) {
	c, table := started(t)
	before := c.Claim()
	noError(t, c.Advance())
	if c.Claim() != before {
		t.Error("the counter advances without a server")
	}
	c.Note(table.CheckIn(key, before))
	noError(t, os.RemoveAll(c.dir))
	if c.Advance() == nil || c.Claim() != before {
		t.Error("the counter advances without a disk")
	}
}

func TestDiskThatIsLeftBehindIsTheCopy(t *testing.T) {
	c, table := started(t)
	c.Note(table.CheckIn(key, c.Claim()))
	moved := Open(snapshot(t, c), key, at(2), true)
	noError(t, c.Advance(), moved.Move()) // The power fails before the next check-in.
	table.CheckIn(key, moved.Claim())
	if got := table.CheckIn(key, c.Claim()); got.Status != Copy || got.Known.Address != at(2).Address {
		t.Errorf("got %+v", got)
	}
}

func TestCopyStaysOneUntilItTakesOver(t *testing.T) {
	c, table := started(t)
	dir := snapshot(t, c)
	run(t, c, table)
	run(t, Open(dir, key, at(2), true), table)
	if Open(dir, "a new key", at(2), true).Original() != nil {
		t.Error("a new identity is a copy too")
	}
	clone := Open(dir, key, at(2), true)
	if got := clone.Original(); got == nil || got.Address != at(1).Address || clone.TakeOverRequested() {
		t.Fatalf("after a restart, the original is %v", got)
	}
	run(t, c, table)
	noError(t, RequestTakeOver(dir), clone.TakeOver())
	run(t, clone, table)
	run(t, c, table)
	if clone.Original() != nil || clone.TakeOverRequested() || c.Original() == nil {
		t.Error("the machines have not changed places")
	}
}

func TestMergeKeepsTheNewerRecord(t *testing.T) {
	table := OpenTable(t.TempDir(), true)
	for _, r := range []Record{{at(1).Address, 5}, {at(2).Address, 7}, {at(1).Address, 6}} {
		table.Merge(map[string]Record{key: r})
	}
	if got := table.Get(key); got != (Record{at(2).Address, 7}) {
		t.Errorf("got %+v", got)
	}
}

func TestCopyAtTheRecordedAddressIsTheMachine(t *testing.T) {
	c, table := started(t)
	rolledBack := snapshot(t, c)
	run(t, c, table)
	run(t, Open(rolledBack, key, at(2), true), table) // Its own address is not up yet.
	if Open(rolledBack, key, at(2), true).Original() == nil || Open(rolledBack, key, at(1), true).Original() != nil {
		t.Error("the machine must wait at the other address, and only there")
	}
}

func TestTakeOverOutdoesALiar(t *testing.T) {
	c, table := started(t)
	table.CheckIn(key, Record{Address: at(2).Address, Generation: 1<<64 - 1})
	run(t, c, table)
	noError(t, c.TakeOver())
	if got := table.CheckIn(key, c.Claim()); got.Status != Recorded {
		t.Errorf("got %+v", got)
	}
}

func TestOverwrittenCounterIsReadable(t *testing.T) {
	c, _ := started(t)
	want := Saved{Key: key, Record: Record{Address: at(1).Address, Generation: 99}}
	noError(t, overwriteJSON(filepath.Join(c.dir, counterFile), want))
	if got := Load(c.dir); got != want {
		t.Errorf("got %+v", got)
	}
}

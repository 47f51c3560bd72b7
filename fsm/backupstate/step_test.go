package backupstate

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
)

func minute(n int) time.Time { return time.Date(2027, 1, 1, 0, n, 0, 0, time.UTC) }

// backup is the second backup of copy "a", and the first base of archive "log" of database 1.
func backup(id string, at int) Succeeded {
	return Succeeded{At: minute(at), Latest: Latest{LastID: id, LastGood: minute(at), System: 1, Copy: "a", Count: 2,
		Bases: Bases{Archive: "log"}}}
}

func copyA(backups uint64) api.CopyRecord { return api.CopyRecord{ID: "a", Backups: backups} }

// after returns the row of a volume with hourly backups after some events.
func after(events ...Event) Store {
	s := Step(Store{}, Scheduled{Every: time.Hour, At: minute(0)})
	for _, e := range events {
		s = Step(s, e)
	}
	return s
}

func TestStates(t *testing.T) {
	first, stopped := backup("1", 1), WriterStopped{At: minute(5)}
	failed := Failed{Error: "no", At: minute(2), Excusable: true}
	blocked := Failed{Error: "no", At: minute(2), Excusable: true, Blocked: true}
	damage := DamageFound{Finding: "a pack is gone", At: minute(2)}
	wentBack := AgentStarted{copyA(1)}
	last := Recorded{Results: after(first).Results, LastFor: minute(5)}
	for name, c := range map[string]struct {
		events []Event
		want   State
	}{
		"a new volume":             {nil, StateFirst},
		"a database that starts":   {[]Event{failed, failed, failed}, StateRetrying},
		"and never answers":        {[]Event{failed, failed, failed, failed}, StateFailing},
		"a node that stays away":   {[]Event{blocked, blocked}, StateFailing},
		"a user waits":             {[]Event{Failed{Error: "no"}, failed}, StateFailing},
		"a later backup fails":     {[]Event{first, failed}, StateFailing},
		"and works again":          {[]Event{first, failed, backup("2", 3)}, StateCurrent},
		"it only gave way":         {[]Event{first, failed, GaveWay{}}, StateCurrent},
		"old backups stay":         {[]Event{first, PruneFailed{"no"}}, StateCurrent},
		"a store is out of reach":  {[]Event{first, CheckFailed{"no"}}, StateCurrent},
		"damage":                   {[]Event{first, damage}, StateDamaged},
		"outlives a listing":       {[]Event{Listed{}, first, damage, Listed{Latest: first.Latest}}, StateDamaged},
		"but not a repair":         {[]Event{first, damage, Verified{}}, StateCurrent},
		"or a new backup":          {[]Event{first, damage, backup("2", 3)}, StateCurrent},
		"a stop skips the delay":   {[]Event{first, failed, stopped}, StateFinal},
		"the last backup fails":    {[]Event{first, stopped, Failed{Error: "no", At: minute(6)}}, StateFailing},
		"the last backup works":    {[]Event{first, stopped, last}, StateOff},
		"the job has run again":    {[]Event{first, stopped, Scheduled{Every: time.Hour}, last}, StateCurrent},
		"a stop without backups":   {[]Event{Scheduled{}, stopped}, StateOff},
		"a disk goes back":         {[]Event{first, wentBack}, StateUndecided},
		"the user accepts that":    {[]Event{first, wentBack, Accepted{}}, StateCurrent},
		"or restores the volume":   {[]Event{first, wentBack, VolumeRestored{From: first.Latest}}, StateCurrent},
		"an import":                {[]Event{first, VolumeRestored{}}, StateFirst},
		"a restored cluster":       {[]Event{first, failed, ClusterRestored{}}, StateCurrent},
		"another namespace's turn": {[]Event{first, damage, TakenOver{}}, StateFirst},
	} {
		if got := after(c.events...).State(); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestUndecided(t *testing.T) {
	lost := Compared{OnNode: copyA(1), BackedUp: copyA(2), Time: minute(1)}
	late := Compared{OnNode: copyA(2), BackedUp: copyA(2), Time: minute(1)}
	successor := api.CopyRecord{ID: "b", Replaces: []string{"a"}}
	replaced := Compared{OnNode: copyA(2), BackedUp: successor, Time: minute(4)}
	diverged := LogDiverged{Archive: "log", At: minute(9)}
	started, ended := ArchiveStarted{"log"}, ArchiveEnded{Name: "log", Until: minute(8)}
	for name, c := range map[string]struct {
		events []Event // after a backup
		want   Undecided
	}{
		"a reboot":                  {[]Event{AgentStarted{copyA(2)}, DatabaseAnswered{1}}, Undecided{}},
		"a disk from a snapshot":    {[]Event{AgentStarted{copyA(1)}}, Undecided{Newer: minute(1)}},
		"another copy":              {[]Event{AgentStarted{api.CopyRecord{ID: "b"}}}, Undecided{}},
		"servers from the snapshot": {[]Event{lost}, Undecided{Newer: minute(1)}},
		"a report that was late":    {[]Event{lost, late}, Undecided{}},
		"a replaced copy":           {[]Event{replaced}, Undecided{Newer: minute(4)}},
		"lost commits":              {[]Event{started, diverged, ended}, Undecided{Newer: minute(8)}},
		"and a backup of the rest":  {[]Event{started, diverged, ended, backup("2", 10)}, Undecided{}},
		"an archive without a base": {[]Event{LogDiverged{Archive: "other", At: minute(9)}}, Undecided{}},
		"a new database":            {[]Event{DatabaseAnswered{2}, Accepted{}}, Undecided{StartedOver: true}},
		"the old one is back":       {[]Event{DatabaseAnswered{2}, DatabaseAnswered{1}}, Undecided{}},
		"both at once":              {[]Event{DatabaseAnswered{2}, lost}, Undecided{minute(1), true}},
	} {
		s := after(slices.Insert(c.events, 0, Event(backup("1", 1)))...)
		if got := UndecidedIn([]Store{s, after()}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestGapStaysOpenUntilTheNextBase(t *testing.T) {
	s := after(backup("1", 1), ArchiveStarted{"log"}, ArchiveEnded{Name: "log", Until: minute(2)},
		ArchiveStarted{"second"}, ArchiveEnded{Name: "second", Until: minute(3)},
		ArchiveStarted{"third"}, ArchiveEnded{Name: "log", Until: minute(4)})
	if want := (Log{Archive: "third", Gap: minute(2)}); s.Log != want {
		t.Errorf("got %+v, want %+v", s.Log, want)
	}
}

// If a failure left no trace, or evidence of a rollback got lost, backups would expire without anybody being told.
func TestTroubleNeverEndsByItself(t *testing.T) {
	now := minute(2)
	harmless := rapid.SampledFrom([]Event{Scheduled{Every: time.Minute}, WriterStopped{At: now}, Reconfigured{},
		Failed{Error: "no", At: now, Excusable: true}, Failed{Error: "no", At: now, Blocked: true}, Pruned{},
		PruneFailed{"no"}, PartRead{At: now}, CheckFailed{"no"}, RepositoryStarted{"next"}, SlotAccepted{},
		ArchiveStarted{"next"}, ArchiveEnded{Name: "next", Until: now}, AgentStarted{copyA(2)},
		Listed{Latest: backup("1", 1).Latest, At: now}})
	trouble := rapid.SampledFrom([]Event{AgentStarted{copyA(1)}, LogDiverged{Archive: "log", At: now},
		DatabaseAnswered{2}, DamageFound{Finding: "gone", At: now}, Failed{Error: "no", At: now, Excusable: true}})
	rapid.Check(t, func(t *rapid.T) {
		troubled := after(Listed{}, backup("1", 1), trouble.Draw(t, "trouble"))
		s := troubled
		for _, e := range rapid.SliceOf(harmless).Draw(t, "events") {
			s = Step(s, e)
			if s.Undecided().Any() != troubled.Undecided().Any() || s.Damage != troubled.Damage {
				t.Fatalf("%T has changed %+v to %+v", e, troubled, s)
			}
			if s.State() == StateCurrent || s.State() == StateRetrying {
				t.Fatalf("%T has led to state %s", e, s.State())
			}
		}
	})
}

// Servers of different builds compare what they encode, so the groups of fields must keep their order.
func TestFormOfFSMVersion1(t *testing.T) {
	const at = `"2027-01-01T00:00:00Z"`
	const text = `{"To":"t","Every":1,"Since":` + at + `,"Stopped":` + at + `,"Log":{"On":true,"Slot":true,` +
		`"Archive":"a","System":1,"Until":` + at + `,"Gap":` + at + `,"RolledBack":` + at + `,"Starting":true,` +
		`"Error":"e"},"Synced":true,"Repository":"r","LastID":"i","LastGood":` + at + `,"Size":1,"Dump":true,` +
		`"Moment":"m","Bases":{"Archive":"a","Since":` + at + `,"Latest":true},"System":1,"Copy":"c","Count":1,` +
		`"Newer":` + at + `,"Failures":1,"FailedAt":` + at + `,"Error":"e","ReadBack":` + at + `,"PartsRead":1,` +
		`"CheckError":"c","Damage":"d"}`
	var s Store
	if err := api.DecodeJSON([]byte(text), &s); err != nil {
		t.Fatal(err)
	}
	if got, _ := json.Marshal(s); string(got) != text {
		t.Errorf("got %s, want %s", got, text)
	}
}

func TestOnlyAFreshAnswerConfirmsARollback(t *testing.T) {
	backedUp := time.Unix(18e8, 0)
	row := Store{Results: Results{Latest: Latest{LastGood: backedUp, Copy: "a", Count: 3}}}
	late := Step(row, AgentStarted{OnNode: api.CopyRecord{ID: "a", Backups: 2}})
	replaced := Step(row, Compared{OnNode: api.CopyRecord{ID: "a", Backups: 3},
		BackedUp: api.CopyRecord{ID: "b", Replaces: []string{"a"}}, Time: backedUp.Add(time.Hour)})
	for name, c := range map[string]struct {
		row   Store
		count uint64
		want  bool
	}{
		"no evidence":          {row, 3, false},
		"the report was late":  {late, 3, false},
		"the disk went back":   {late, 2, true},
		"the copy is outdated": {replaced, 3, true},
	} {
		if got := c.row.ConfirmsRollback(api.CopyRecord{ID: "a", Backups: c.count}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

package wording

import (
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
)

func TestVolumeDataAtRisk(t *testing.T) {
	now := time.Unix(1e9, 0)
	old := now.Add(-3 * time.Hour)
	type stores = []api.VolumeBackupStatus
	for name, c := range map[string]struct {
		stores        stores
		problem, loss string
	}{
		"no block":     {nil, "", "would lose all 2 GiB"},
		"new block":    {stores{{Every: time.Hour, Since: now}}, "", "would lose all 2 GiB"},
		"never worked": {stores{{Every: time.Hour, Since: old}}, "Backup is overdue", "would lose all 2 GiB"},
		"on time":      {stores{{Every: 2 * time.Hour, LastGood: old}}, "", "the writes of the last 3h"},
		"rounded up":   {stores{{LastGood: old.Add(-26 * 3 * time.Hour)}}, "", "the last 4 days"},
		"new database": {stores{{Every: 1, LastGood: old, StartedOver: true}}, "Database has started over", "3h"},
		"stopped job":  {stores{{LastGood: old}}, "", "the writes of the last 3h"},
		"failed":       {stores{{Every: time.Hour, LastGood: old, Error: "x"}}, "Backup failed", "the last 3h"},
		"damaged":      {stores{{LastGood: now, Damage: "x"}}, "Backup is damaged", "could lose all 2 GiB"},
		"one of two":   {stores{{LastGood: old}, {LastGood: now, Damage: "x"}}, "Backup is damaged", "the last 3h"},
	} {
		d := &api.VolumeData{Volume: "data", Size: 2 << 30, Backups: c.stores}
		if p, _ := VolumeBackupProblem(d, now); p.Summary != c.problem {
			t.Errorf("%s: the problem is %q, want %q", name, p.Summary, c.problem)
		}
		if got := DataLoss(d, now); !strings.Contains(got, c.loss) {
			t.Errorf("%s: got %q, want %q", name, got, c.loss)
		}
	}
}

func TestLostVolumeAdviceNamesTheBackupFirst(t *testing.T) {
	for dump, want := range map[string]string{"false": "restore", "true": "backup get"} {
		text := Reason(reason.BoundToBackup.New("db[1]", "data", "n1", "true", dump))
		first, _, _ := strings.Cut(text, "cube volume release")
		if !strings.Contains(first, "'cube volume "+want+` -instance "db[1]" data latest'`) {
			t.Errorf("got %q", text)
		}
	}
}

func TestUnreachableDataNamesItsBackup(t *testing.T) {
	p := UnreachableDataProblem(&api.VolumeData{Volume: "data_db", LostNode: "n1",
		Backups: []api.VolumeBackupStatus{{LastGood: time.Date(2026, 3, 1, 6, 0, 0, 0, time.UTC)}}})
	if !strings.Contains(p.Reason, "2026-03-01 06:00") ||
		!strings.Contains(p.Hint, "cube node recover n1") {
		t.Errorf("got %+v", p)
	}
}

func TestAdviceLooksInStoresBeforeGivingUp(t *testing.T) {
	for _, stores := range [][]api.VolumeBackupStatus{nil, {{To: "/backups"}}} {
		d := &api.VolumeData{Volume: "data", NodeName: "n1", Backups: stores}
		for _, p := range []api.Problem{EmptiedProblem(d, true), UnreachableDataProblem(d)} {
			before, _, _ := strings.Cut(p.Hint, "cube volume release")
			if got, want := strings.Contains(before, "'cube volume backup list data'"), stores != nil; got != want {
				t.Errorf("%s with %d stores: lists backups first = %t, want %t: %s", p.Kind, len(stores), got, want,
					p.Hint)
			}
		}
	}
}

package api

import (
	"strings"
	"testing"
	"time"
)

func TestLatestBackup(t *testing.T) {
	// Backups are listed newest first. Each name starts with its cluster, and "locked" needs another key.
	for names, want := range map[string]string{
		"":                    "no backups found",
		"locked":              "the backups are encrypted with another key",
		"own2 own1":           "own2",
		"locked old2 old1":    "old2",
		"own2 own1 old2 old1": "found backups from 2 clusters. Specify which one to restore: own2 or old2",
	} {
		list := BackupList{Cluster: "own"}
		for name := range strings.FieldsSeq(names) {
			if name == "locked" {
				list.Locked++
				continue
			}
			list.Backups = append(list.Backups, Backup{Name: name, Cluster: name[:3]})
		}
		b, err := list.Latest()
		if (err == nil && b.Name != want) || (err != nil && !strings.HasPrefix(err.Error(), want)) {
			t.Errorf("%q: got %q, %v, want %q", names, b.Name, err, want)
		}
	}
}

func TestLatestBackupAmongCopiesOfACluster(t *testing.T) {
	at := func(hour int) time.Time { return time.Date(2020, 1, 1, hour, 0, 0, 0, time.UTC) }
	by := func(name string, hour int, restores ...time.Time) Backup {
		return Backup{Name: name, Cluster: "lost", Jobs: 1, Verified: at(hour), Ancestry: restores}
	}
	for story, c := range map[string]struct {
		backups []Backup
		want    string // "" if the user has to choose
	}{
		"a rehearsal that has ended": {[]Backup{by("real", 9), by("test", 6, at(5)), by("old", 4)}, "real"},
		"staging outlives it":        {[]Backup{by("test", 99, at(5)), by("real", 9)}, ""},
		"lost during a rehearsal":    {[]Backup{by("test", 6, at(5)), by("real", 4)}, ""},
		"a second disaster":          {[]Backup{by("real", 99, at(5)), by("old", 4), by("test", 3, at(2))}, "real"},
		"two successors":             {[]Backup{by("a", 99, at(5)), by("b", 98, at(6)), by("old", 4)}, ""},
	} {
		b, err := (&BackupList{Cluster: "new", Backups: c.backups}).Latest()
		if b.Name != c.want || (c.want == "" && CodeOf(err) != CodeAmbiguous) {
			t.Errorf("%s: got %q, %v, want %q", story, b.Name, err, c.want)
		}
	}
}

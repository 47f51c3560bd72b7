package api

import (
	"strings"
	"testing"
)

func TestLatestBackup(t *testing.T) {
	// Backups are listed newest first. Each name starts with its cluster, and ends with "*" if the backup has jobs.
	for names, want := range map[string]string{
		"":                        "no backups found",
		"own2 own1":               "own2",
		"own2 own1*":              "own2",
		"own1 old2 old1":          "old2",
		"own1 new1 old2* old1*":   "old2*",
		"own1* new1":              "own1*",
		"own2* own1* old2* old1*": "found backups from 2 clusters. Specify which one to restore: own2* or old2*",
	} {
		list := BackupList{Cluster: "own"}
		for name := range strings.FieldsSeq(names) {
			list.Backups = append(list.Backups, Backup{Name: name, Cluster: name[:3], Jobs: strings.Count(name, "*")})
		}
		b, err := list.Latest()
		if err == nil && b.Name != want || err != nil && !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %q, %v, want %q", names, b.Name, err, want)
		}
	}
}

package api

import (
	"slices"
	"strings"
)

// Latest returns the backup that "latest" refers to. It returns an error instead of guessing if a store can't be read
// or if several clusters qualify.
//
// After a cluster is lost, a replacement server bootstraps a new cluster and writes its own backups. These must not
// shadow the lost cluster's backups, so Latest prefers clusters that have run jobs, then other clusters, and finally
// this cluster.
func (l *BackupList) Latest() (Backup, error) {
	if len(l.Errors) > 0 {
		return Backup{}, Errorf(CodeUnavailable, "failed to find the latest backup: %s: %s. Fix the error, or specify "+
			"a backup from 'cube operator backup list'", l.Errors[0].To, l.Errors[0].Message)
	}
	hadJobs := map[string]bool{}
	for _, b := range l.Backups {
		hadJobs[b.Cluster] = hadJobs[b.Cluster] || b.Jobs > 0
	}
	found := l.newestOfEach(func(cluster string) bool { return hadJobs[cluster] })
	if len(found) == 0 {
		found = l.newestOfEach(func(cluster string) bool { return cluster != l.Cluster })
	}
	if len(found) == 0 {
		found = l.newestOfEach(func(string) bool { return true })
	}
	switch len(found) {
	case 0:
		return Backup{}, Errorf(CodeNotFound, "no backups found: check 'to' in the server's backup block")
	case 1:
		return found[0], nil
	}
	var names []string
	for _, b := range found {
		names = append(names, b.Name)
	}
	return Backup{}, Errorf(CodeAmbiguous, "found backups from %d clusters. Specify which one to restore: %s",
		len(found), strings.Join(names, " or "))
}

// newestOfEach returns the newest backup of each selected cluster.
func (l *BackupList) newestOfEach(selected func(cluster string) bool) (found []Backup) {
	for _, b := range l.Backups {
		if selected(b.Cluster) && !slices.ContainsFunc(found, func(f Backup) bool { return f.Cluster == b.Cluster }) {
			found = append(found, b)
		}
	}
	return found
}

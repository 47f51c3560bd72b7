package backup

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"cube/fsm"
)

// A backup consists of two files, such as cube-20270104-130000-5e7e850c-0.state and .manifest. The name contains the
// time in UTC, a prefix of the cluster ID, and the epoch. The manifest is only written once the snapshot has been
// verified, so a snapshot without a manifest is considered incomplete.
//
// Both files are sealed with the cluster key, which is also the recovery key and is never rotated. Somebody who has
// access to the store can therefore neither read a backup, nor forge one that makes them an administrator.
const (
	filePrefix     = "cube-"
	timeLayout     = "20060102-150405"
	snapshotSuffix = ".state"
	manifestSuffix = ".manifest"
	tooOldSuffix   = ".snap" // of the snapshots that builds before commit 21961ab5 wrote
)

// isTooOld reports whether a file is a backup with tooOldSuffix.
func isTooOld(file string) bool {
	name, ok := strings.CutSuffix(file, tooOldSuffix)
	return ok && len(parseFileList([]string{name + snapshotSuffix})) > 0
}

// series identifies the backups that one cluster writes between two restores. A cluster only ever deletes backups of
// its current series. This protects the backups of other clusters, and those needed to undo a mistaken restore.
type series struct{ cluster, epoch string }

func seriesOf(s *fsm.Snapshot) series {
	return series{fmt.Sprintf("%.8s", s.ClusterID()), fmt.Sprint(s.Epoch())}
}

// entry is a backup as it appears in a store's file listing.
type entry struct {
	series
	name  string
	at    time.Time
	files []string // includes partially written files
	// authentic is set by authenticate if the backup is complete and this cluster's key opens its manifest.
	authentic bool
	// foreign is set by authenticate if a copy of this cluster has written the backup. It may have the same epoch.
	foreign bool
}

func (e entry) verified() bool {
	return slices.Contains(e.files, e.name+snapshotSuffix) && slices.Contains(e.files, e.name+manifestSuffix)
}

// parseFileList groups files into backups, newest first. It ignores files that don't match the naming scheme.
func parseFileList(files []string) (entries []entry) {
	pattern := regexp.MustCompile(`^(` + filePrefix + `(\d{8}-\d{6})-([0-9a-f]{8})-(\d+))\.(state|manifest)(\.new)?$`)
	for _, file := range slices.Sorted(slices.Values(files)) {
		m := pattern.FindStringSubmatch(file)
		if m == nil {
			continue
		}
		name, stamp, cluster, epoch := m[1], m[2], m[3], m[4]
		at, err := time.Parse(timeLayout, stamp)
		if err != nil {
			continue
		}
		if len(entries) == 0 || entries[len(entries)-1].name != name {
			entries = append(entries, entry{series: series{cluster, epoch}, name: name, at: at})
		}
		last := &entries[len(entries)-1]
		last.files = append(last.files, file)
	}
	slices.Reverse(entries)
	return entries
}

// nextName returns a name that sorts after all authentic backups of the cluster, even if the clock has gone backward
// or the previous backup was written in the same second. The dates of other files can't be trusted, so those files are
// only checked for name collisions.
func nextName(existing []entry, s series, now time.Time) string {
	for _, e := range existing {
		if next := e.at.Add(time.Second); e.authentic && next.After(now) {
			now = next
		}
	}
	taken := map[string]bool{}
	for _, e := range existing {
		taken[e.name] = true
	}
	for {
		name := filePrefix + strings.Join([]string{now.UTC().Format(timeLayout), s.cluster, s.epoch}, "-")
		if !taken[name] {
			return name
		}
		now = now.Add(time.Second)
	}
}

package backup

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"cube/api"
)

// newestFirst combines the lists of several stores, each of which is sorted by name, newest first.
//
// Within a store, a cluster's backup names sort in the order in which they were written (see nextName). Names can't be
// compared across stores, because clock skew can leave one store's names ahead of the others. Backups from different
// stores are therefore ordered by epoch and index. We can't sort by epoch and index alone, because a restore on new
// servers picks an arbitrary epoch, which can be lower than that of an earlier, abandoned restore.
func newestFirst(stores [][]api.Backup) []api.Backup {
	merged := map[string][]api.Backup{}
	for _, backups := range stores {
		byCluster := map[string][]api.Backup{}
		for _, b := range backups {
			byCluster[b.Cluster] = append(byCluster[b.Cluster], b)
		}
		for cluster, list := range byCluster {
			merged[cluster] = mergeByState(merged[cluster], list)
		}
	}
	// Backups from different clusters can only be compared by name. Sort by name first, then reorder each cluster's
	// backups within the positions they occupy.
	all := slices.Concat(stores...)
	slices.SortStableFunc(all, func(a, b api.Backup) int { return strings.Compare(b.Name, a.Name) })
	for i, b := range all {
		all[i] = merged[b.Cluster][0]
		merged[b.Cluster] = merged[b.Cluster][1:]
	}
	return all
}

// mergeByState merges two lists of one cluster's backups and keeps the order within each list.
func mergeByState(a, b []api.Backup) (out []api.Backup) {
	for len(a) > 0 && len(b) > 0 {
		x, y := a[0], b[0]
		state := cmp.Or(cmp.Compare(epochOf(x), epochOf(y)), cmp.Compare(x.Index, y.Index))
		if cmp.Or(state, cmp.Compare(x.Name, y.Name)) >= 0 {
			out, a = append(out, x), a[1:]
		} else {
			out, b = append(out, y), b[1:]
		}
	}
	return slices.Concat(out, a, b)
}

func epochOf(b api.Backup) uint64 {
	digits := b.Name[strings.LastIndex(b.Name, "-")+1:]
	epoch, _ := strconv.ParseUint(digits, 10, 32) // parseFileList checked the digits
	return epoch
}

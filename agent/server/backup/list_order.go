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
// Within a store, the names of a cluster's backups show the order in which they were written (see nextName). Between
// stores they don't: once a clock has run ahead, a store's names stay ahead. The epoch and the index decide there. They
// can't replace the names altogether, because a restore on new servers picks an arbitrary epoch, which can be lower
// than that of an earlier, abandoned restore.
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
	// Only the names can order different clusters. Each cluster fills the positions that its names give it.
	all := slices.Concat(stores...)
	slices.SortStableFunc(all, func(a, b api.Backup) int { return strings.Compare(b.Name, a.Name) })
	for i, b := range all {
		all[i], merged[b.Cluster] = merged[b.Cluster][0], merged[b.Cluster][1:]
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
	epoch, _ := strconv.ParseUint(b.Name[strings.LastIndex(b.Name, "-")+1:], 10, 32) // parseFileList checked the digits
	return epoch
}

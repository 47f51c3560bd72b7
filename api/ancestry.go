package api

import (
	"slices"
	"time"
)

// Ancestry tells apart clusters that have the same ID and recovery key, such as production and a copy for staging. It
// lists when the state was restored on new servers or recovered, oldest first. Each time, the old servers may have gone
// on running. The original cluster's ancestry is empty.
type Ancestry []time.Time

// Equal reports whether both belong to the same cluster.
func (a Ancestry) Equal(b Ancestry) bool { return slices.EqualFunc(a, b, time.Time.Equal) }

// ForkedAt returns the first restore that a doesn't share with b. It is zero if a is b, or an ancestor of b.
func (a Ancestry) ForkedAt(b Ancestry) time.Time {
	for i, at := range a {
		if i >= len(b) || !at.Equal(b[i]) {
			return at
		}
	}
	return time.Time{}
}

// Includes reports whether a write by the cluster writer, at the given time, belongs to a's history. An ancestor's
// writes belong to it up to the time of the restore, even if they are newer than the restored snapshot.
func (a Ancestry) Includes(writer Ancestry, at time.Time) bool {
	if a.Equal(writer) {
		return true
	}
	isAncestor := writer.ForkedAt(a).IsZero()
	return isAncestor && !at.After(a.ForkedAt(writer))
}

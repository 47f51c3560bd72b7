package cubetest

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// This file has every reason for which the model lets rows be lost. The searches log how often each was needed.

// consent is a loss that Cube has named, and that the operator has accepted.
type consent struct {
	kind            string // as in the refusal
	volume, machine string
	movedTo         []string  // see takeConsentsTo
	path            string    // set if only this path is hidden
	since           time.Time // set if only the writes after this moment are lost
	permanent       bool
	rows            []string // what the named copy has
	given           time.Time
	revoked         bool // the command has failed
}

func (c *consent) names(t *dataset) bool {
	sameRows := len(t.rows) > 0 && slices.Contains(c.rows, t.rows[len(t.rows)-1]) // if it was being moved
	// A wiped volume has no rows that would show where a move has taken it.
	there := c.machine == t.machine || slices.Contains(c.movedTo, t.machine) || sameRows || t.wiped || t.misplaced
	return !c.revoked && c.volume == t.name && there && cmp.Or(c.path, t.path) == t.path
}

// hides reports whether the consent is to an edit after which the program doesn't see the volume.
func (c *consent) hides() bool {
	return slices.Contains([]string{"unmounted", "remounted", "covered", "image-volume", "scaled-down"}, c.kind)
}

// takeConsentsTo follows a volume that moves before an edit takes effect, as it can after a failed deployment.
func (t *dataset) takeConsentsTo(at place) {
	for _, c := range t.consents {
		if at.name == t.name && c.names(t) && c.hides() {
			c.movedTo = append(c.movedTo, at.machine)
		}
	}
}

// allows reports whether a program may find these rows at a place, instead of the dataset's. The place is zero if no
// program is left.
func (c *consent) allows(t *dataset, at place, found []string) bool {
	switch {
	case c.hides():
		return at.name != t.name
	case c.kind == "renamed":
		return at != t.place
	case c.kind == "replaced":
		return at.name != t.name || !c.understates(t.rows, found)
	}
	return c.kind == "released" || c.kind == "deleted"
}

// understates reports whether a backup of these rows lacks one from before the moment that Cube has stated.
func (c *consent) understates(rows, backup []string) bool {
	return len(backup) < len(rows) && continues(rows, backup) && timeOf(rows[len(backup)]).Before(c.since)
}

// consentTo returns the consent that allows a loss, or nil.
func (t *dataset) consentTo(at place, found []string) *consent {
	replaced := false // If so, later consents name the node of a copy that no program has seen yet.
	for _, c := range t.consents {
		replaced = replaced || (c.names(t) && c.kind == "replaced")
	}
	for _, c := range t.consents {
		named := c.names(t) || (replaced && !c.revoked && c.volume == t.name)
		if named && c.allows(t, at, found) {
			return c
		}
	}
	return nil
}

// givenUp reports whether the operator has to expect other rows.
func (t *dataset) givenUp() bool {
	return t.limit != "" || slices.ContainsFunc(t.consents, func(c *consent) bool {
		return c.names(t) && !slices.Contains([]string{"backups", "continuous", "split", "trash"}, c.kind)
	})
}

// excuseFor is like consent.allows for all excuses. It returns the name of one, or "".
func (t *dataset) excuseFor(at place, found []string) string {
	endsBackups := func(c *consent) bool { return !c.revoked && c.kind == "backups" && c.volume == t.name }
	c := t.consentTo(at, found)
	switch {
	case c != nil && !c.since.IsZero():
		return "consent: replaced since a stated time"
	case c != nil:
		return "consent: " + c.kind
	case t.shared && at.name != t.name:
		return "left a shared directory"
	case t.isHostPath() && at == place{}: // The slot stays bound to the machine's directory.
		return "scaled down beside a host path"
	case t.wiped && (!t.backedUp || slices.ContainsFunc(t.consents, endsBackups)):
		return "wiped without backups"
	case t.reported && len(found) > 0:
		return "older rows after a reported wipe"
	case len(t.rows) <= 2: // A node takes a few seconds to notice the first file.
		return "just started"
	case len(t.unseen) > 0 && continues(found, t.unseen) && !continues(t.rows, t.unseen):
		return "cluster restore: absent copy returned"
	}
	return when(at != t.place, t.limit)
}

// excuseForSplit is like excuseFor for a second instance that gets other data than the first, which serves t.
func (t *dataset) excuseForSplit(at place) string {
	for _, c := range t.consents {
		if c.revoked || c.kind != "split" {
			continue
		}
		switch {
		case c.volume == strings.TrimSuffix(at.name, ".1"):
			return "consent: split"
		case t.givenUp(): // After a failed deployment, new instances still get the old version.
			return "split of a volume that is given up"
		}
	}
	return t.limit
}

// checkSecondWriter fails unless Cube has said that a machine's own directory would get another writer.
func (m *dataModel) checkSecondWriter(k datasetKey, first, second place) {
	m.mu.Lock()
	defer m.mu.Unlock()
	named := func(kind string) bool {
		return slices.ContainsFunc(m.consented, func(c *consent) bool {
			return !c.revoked && c.volume == second.name && c.kind == kind
		})
	}
	excuse := when(second.isHostPath() && (named("split") || named("renamed")), "consent: sharing a host path")
	if first != second && named("renamed") && slices.Contains(m.released, second) {
		excuse = "consent: a renamed job gets the old rows in a released directory"
	}
	m.need(excuse, "two writers: %s is written in %s and in %s", k, first, second)
}

// noteRelease records that a directory is the machine's own again.
func (m *dataModel) noteRelease(p place) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.released = append(m.released, p)
}

// The limits of the promise after a restore of the cluster. Until the app has settled, it may get another copy. The
// one that it had must keep its rows.
const (
	absentCopy    = "cluster restore: newer copy on an absent machine"
	releasedCopy  = "cluster restore: released copy"
	forgottenEdit = "cluster restore: forgotten edit"
)

func (m *dataModel) applyLimit(limit string, match func(dataset) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.datasets {
		if match(*t) {
			t.limit, t.limited = limit, time.Now()
		}
	}
}

// grant gives the consents to all datasets, because one may be on its way to a place that they name.
func (m *dataModel) grant(consents []*consent) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.consented = append(m.consented, consents...)
	for _, t := range m.datasets {
		t.consents = slices.Concat(t.consents, consents)
	}
}

func (m *dataModel) revoke(consents []*consent) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range consents {
		c.revoked = true
	}
}

// count notes that an excuse was needed.
func (m *dataModel) count(excuse string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.excuses[excuse]++
}

// hiddenByRestore reports whether a restore of the cluster has undone the edit that mounted a host path. Cube still
// knows that the job has written there, and asks before a file that lacks the mount makes that final.
func (m *dataModel) hiddenByRestore(hostPath string) bool {
	served := m.find(func(t dataset) bool { return t.name == hostPath })
	m.mu.Lock()
	defer m.mu.Unlock()
	return hostPath != "" && served == nil && m.excuses[forgottenEdit] > 0
}

// hasDropped reports whether a failed deployment has left an instance on a volume that is no longer in the app's file.
// Any update leaves that volume, so Cube may ask.
func (a *app) hasDropped(t dataset) bool {
	return a.destination != "" && t.path == "/data" && t.slot == 0 && !t.scratch && t.name != a.volume
}

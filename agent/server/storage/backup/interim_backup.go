package backup

import (
	"slices"

	"cube/fsm"
)

// dataNeeds lists the parts of the state that the backups of volumes depend on. With an older state, a restored job
// would return to its previous volume, or be locked out of its database. So a new need triggers an interim backup of
// the state. The next backup replaces the interim one, so frequent deployments can't push out the scheduled backups.
type dataNeeds map[dataNeed]bool

// dataNeed is either a volume that is in use, or a version of a database's password.
type dataNeed struct {
	volumeID string
	secret   string
	version  uint64
}

func dataNeedsOf(state *fsm.Snapshot) dataNeeds {
	needs := dataNeeds{}
	for _, b := range state.AllVolumeBindings() {
		if !b.Use.BackedUp || b.Use.Unused {
			continue
		}
		needs[dataNeed{volumeID: b.VolumeID}] = true
		for _, name := range b.Use.Passwords {
			if secret, err := state.Secret(name); err == nil {
				needs[dataNeed{secret: name, version: secret.Last}] = true
			}
		}
	}
	return needs
}

// needsInterim reports whether the state has a need that the latest backup lacks. It returns false while backups fail,
// because old backups aren't deleted then, and interim backups would pile up.
func (l *Loop) needsInterim() bool {
	current := dataNeedsOf(l.state())
	l.mu.Lock()
	defer l.mu.Unlock()
	for need := range current {
		if !l.needs[need] {
			return l.status.Error == ""
		}
	}
	return false
}

func (l *Loop) setNeeds(needs dataNeeds) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.needs = needs
}

// replaceInterim takes note of a new backup, and returns the files that it makes obsolete. A new leader doesn't know
// which backup is the interim one, and treats it as a scheduled backup.
func (l *Loop) replaceInterim(before []entry, s series, name string, why reason) (obsolete []string) {
	if i := slices.IndexFunc(before, func(e entry) bool { return e.name == l.interim }); i >= 0 {
		obsolete = before[i].files
		before = slices.Concat(before[:i], before[i+1:])
	}
	if why == interim {
		l.interim = name
		return obsolete
	}
	return slices.Concat(obsolete, expired(before, s, l.target.Keep))
}

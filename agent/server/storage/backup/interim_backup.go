package backup

import (
	"slices"
	"time"

	"cube/api"
	"cube/fsm"
)

// dataNeeds lists the parts of the state that the backups of volumes depend on. With an older state, a restored job
// would return to its previous volume, be locked out of its database, or run old code on new data. So a new need
// triggers an interim backup of the state. The next backup replaces the interim one, so frequent deployments can't push
// out the scheduled backups.
type dataNeeds map[dataNeed]bool

// dataNeed is the node of a volume in use, a version of a database's password, or a deployed version of a job.
type dataNeed struct {
	volumeID, nodeID string
	secret, job      string
	version          uint64
}

func dataNeedsOf(state *fsm.Snapshot) dataNeeds {
	needs := dataNeeds{}
	for _, b := range state.AllVolumeBindings() {
		backedUp := b.Use.BackedUp || state.BacksUpByDefault(state.Job(b.Job).ForSlot(b.Slot), b.Volume)
		if !backedUp || b.Use.Unused {
			continue
		}
		needs[dataNeed{volumeID: b.VolumeID, nodeID: b.NodeID}] = true
		for _, name := range b.Use.Passwords {
			if secret, err := state.Secret(name); err == nil {
				needs[dataNeed{secret: name, version: secret.Last}] = true
			}
		}
	}
	if len(needs) > 0 {
		needs.addVersions(state)
	}
	return needs
}

// addVersions adds the versions that have been deployed, except in a large cluster. There, some job changes every
// minute, and a backup is costly.
func (needs dataNeeds) addVersions(state *fsm.Snapshot) {
	const maxInstances = 1000
	var deployed []dataNeed
	instances := 0
	for j := range state.Jobs() {
		instances += 1 + state.Summary(j.Name).Desired
		if instances > maxInstances {
			return
		}
		if (j.Stable || j.Launches()) && !api.IsPreview(j.Namespace()) {
			deployed = append(deployed, dataNeed{job: j.Name, version: j.Version})
		}
	}
	for _, need := range deployed {
		needs[need] = true
	}
}

// needsInterim reports whether the state has a need or a revocation that the latest backup lacks. It returns false
// while backups fail, because old backups aren't deleted then, and interim backups would pile up.
func (l *Loop) needsInterim() bool {
	state, now := l.state(), time.Now()
	current, valid := dataNeedsOf(state), credentialsOf(state, now)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.credentials.anyRevokedIn(valid, now) {
		return l.status.Error == ""
	}
	for need := range current {
		if !l.needs[need] {
			return l.status.Error == ""
		}
	}
	return false
}

// noteSaved records what the latest backup has.
func (l *Loop) noteSaved(state *fsm.Snapshot) {
	needs, valid := dataNeedsOf(state), credentialsOf(state, time.Now())
	l.mu.Lock()
	defer l.mu.Unlock()
	l.needs = needs
	l.credentials = valid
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

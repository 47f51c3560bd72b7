package fsm

import (
	"slices"

	"cube/api"
	"cube/api/reason"
)

// The guard prevents data loss. It tries a command on a copy of the state and compares the two states. It refuses the
// command if data would be lost without the user's consent. The guard looks at effects, so it also covers new commands.
//
// Only the leader runs the guard, before the command enters the log. Apply must not use anything in the files
// guard*.go, so that their rules are free to change.

// Clearance is what lets a command pass the guard.
type Clearance struct {
	api.Consent
	Disproved []api.Loss // losses that an earlier attempt suspected, but that are not real
}

// Uncovered returns the losses that the clearance doesn't cover.
func (c Clearance) Uncovered(losses []api.Loss) []api.Loss {
	return slices.DeleteFunc(slices.Clone(losses), func(l api.Loss) bool {
		return c.CoversLoss(&l) || slices.ContainsFunc(c.Disproved, func(o api.Loss) bool {
			return o.Kind == l.Kind && o.Path == l.Path && o.Data.Volume == l.Data.Volume &&
				o.Data.NodeID == l.Data.NodeID
		})
	})
}

// Guarded reports whether a command needs a Verdict. All commands do, except those that decide nothing about data.
func Guarded(b Body) bool {
	switch b.(type) {
	case *RegisterNode, *NodeReady, *NodesDown, *EnginesLost, *UpdateStatuses, *RecordVolumeSizes, *RecordAccess,
		*RecordVolumeBackup, *RecordVolumeLog, *RecordProblems, *RecordSignOfLife:
		return false // They record what has already happened.
	case *CommitPlan:
		return false // It carries out what guarded commands have asked for, and checks each placement's bindings.
	case *Reap:
		return false // It deletes the rows of what has ended. Bindings outlive them.
	case *DeletePreview:
		return false // Creating a preview is consent to its deletion, and no other namespace can use its volumes.
	case *RaiseEpoch:
		return false // It only begins the hold.
	}
	return true
}

// Judge tries a command as if it were the next entry, and returns the Verdict to propose it with. That is nil if the
// command is not Guarded. Judge changes neither the state nor the command, and Apply waits for it.
//
// The error is the one that Apply would return, or has the code api.CodeDataLoss. The losses in such an error have no
// messages yet. They are only suspected, because the state doesn't know whether a machine is on, or which files a
// volume has.
func (m *Machine) Judge(c *Command, clearance Clearance) (*Verdict, error) {
	if !Guarded(c.Body) {
		return nil, nil
	}
	// Judge a decoded copy of the command, because encoding can alter values. See Apply.
	raw, err := c.EncodeFor(m.FSMVersion())
	if err != nil {
		return nil, err
	}
	v := &Verdict{}
	losses, err := m.try(raw, v)
	// A try can add automatic reverts to v.NoRevert. Skipping them changes the outcome, so try again until the list
	// stops growing.
	for judged := 0; judged < len(v.NoRevert); {
		judged = len(v.NoRevert)
		losses, err = m.try(raw, v)
	}
	if err != nil {
		return nil, err
	}
	if left := clearance.Uncovered(losses); len(left) > 0 {
		refusal := api.Errorf(api.CodeDataLoss, "the change would lose data of %s (%s)", left[0].Name, left[0].Kind)
		refusal.Losses = left
		return nil, refusal
	}
	return v, nil
}

// try runs an encoded command on a copy of the state. It returns the losses, and fills in v.
func (m *Machine) try(raw []byte, v *Verdict) ([]api.Loss, error) {
	c, err := Decode(raw)
	if err != nil {
		return nil, api.Errorf(api.CodeInternal, "%w", err)
	}
	c.Verdict = v
	m.mu.Lock()
	defer m.mu.Unlock()
	if replay, _, err := m.state.findRetry(c); replay != nil || err != nil {
		return nil, err // Apply answers a retry before it looks at the verdict.
	}
	if err := m.state.checkHold(c.Body); err != nil {
		return nil, err
	}
	trial, discard := m.state.fork()
	defer discard()
	trial.beginEntry(trial.index+1, c)
	if result := trial.dispatch(c); result.Err != nil {
		return nil, result.Err
	}
	diff := comparison{before: &m.state.tables, after: &trial.tables, automatic: api.IsLoopAuthor(c.Who)}
	diff.command(c.Body, trial.changes)
	diff.reverts(trial.changes, v)
	v.Data = diff.concernsData || len(diff.Losses) > 0
	v.Index = m.state.basisOf(v)
	return diff.Losses, nil
}

// fork returns a copy of the state for one command. It takes constant time, because the tables are copied on write.
// The two share their handles, so s must not change before discard is called.
func (s *state) fork() (trial *state, discard func()) {
	trial = &state{tables: s.snapshot().tables, handles: s.handles, systemJobs: s.systemJobs.Copy()}
	return trial, func() {
		for _, name := range trial.names[len(s.names):] {
			delete(s.handles, name)
		}
	}
}

// SubmissionLosses returns what the guard would suspect about one job of a submission.
func (t *tables) SubmissionLosses(j *api.Job, submission *RegisterJobs) []api.Loss {
	diff := comparison{before: t, after: t}
	diff.takeover(j)
	diff.renames(j, submission)
	diff.job(j.Name, j.KeepCounts(t.currentJob(j.Name)))
	return diff.Losses
}

// RemovalLosses returns the volumes that the guard would name if the node were removed.
func (s *Snapshot) RemovalLosses(n *api.Node) []api.Loss {
	diff := comparison{before: &s.tables, after: &s.tables}
	diff.removal(n)
	return diff.Losses
}

// comparison collects the losses between two states.
type comparison struct {
	Losses        []api.Loss
	before, after *tables
	// automatic is set for the leader's own decisions. No user can consent to those, so only known data counts.
	automatic bool
	deleted   bool // see ReleaseVolume
	// concernsData is set if there could be a loss in a slightly different state. See Verdict.Data.
	concernsData bool
}

// command compares the rows that a command has changed.
func (c *comparison) command(body Body, changes []WatchKey) {
	switch b := body.(type) {
	case *RegisterJobs:
		for _, j := range b.Jobs {
			c.takeover(j)
			c.renames(j, b)
		}
	case *ReleaseVolume:
		c.deleted = b.Deleted
	case *SetSettings:
		c.concernsData = true
		c.stores()
		c.droppedSettings()
	case *HandOverVolume:
		c.handover(b)
	case *DeleteVolume:
		c.concernsData = true
		c.deletion(b)
	case *ReleaseWriteLocks:
		c.concernsData = true
		c.unlocked(b.Node)
	}
	compared := map[WatchKey]bool{}
	for _, k := range changes {
		if k.Table == TableAllocations || compared[k] { // Allocations have no data, and there may be very many.
			continue
		}
		compared[k] = true
		c.row(k)
	}
}

func (c *comparison) row(k WatchKey) {
	switch k.Table {
	case TableJobs:
		c.concernsData = c.concernsData || c.hasData(k.Key)
		if target := c.revertedJob(k.Key, reason.Reverted); target != nil {
			c.downgrades(c.before.currentJob(k.Key), target)
		}
		c.job(k.Key, c.after.currentJob(k.Key))
	case TableNodes:
		c.node(k.Key)
	case TableVolumes:
		c.concernsData = true
		c.releases()
		c.hostReleases()
		c.restores()
	case TableGrants:
		// A change of host access may take rights from the callers of the commands that follow this one.
		c.concernsData = c.concernsData || !slices.Equal(c.before.HostNamespaces(), c.after.HostNamespaces())
	case TableSecrets:
		c.concernsData = true
		c.passwords()
	}
}

// hasData reports whether a job has data, or could get some through a placement. A run uses its parent's data.
func (c *comparison) hasData(name string) bool {
	for _, row := range []*job{c.before.jobs.get(name), c.after.jobs.get(name)} {
		if row.current() == nil || row.current().Parent != "" {
			continue
		}
		for _, v := range row.versions {
			if slices.ContainsFunc(v.job.Tasks, mountsData) {
				return true
			}
		}
	}
	return len(c.before.volumes.copiesOf(name))+len(c.before.hostBindingsOfJob(name)) > 0
}

func mountsData(t *api.Task) bool { return len(t.Mounts()) > 0 || t.KeepsData() }

// job compares a job with its next state, which is nil if it is purged.
func (c *comparison) job(name string, next *api.Job) {
	old := c.before.currentJob(name)
	if changesTasks(old, next) {
		// imageVolumes comes first, because its losses have better advice than those of mounts.
		c.imageVolumes(old, next)
		c.mounts(old, next)
		c.owners(next)
		c.hostPaths(old, next)
		c.splits(old, next)
		c.hostSplits(next)
		c.passwordVariables(old, next)
	}
}

func (c *comparison) node(id string) {
	n, known := c.before.nodes.get(id)
	if _, stays := c.after.nodes.get(id); known && !stays {
		c.concernsData = true
		c.removal(n.node)
	}
}

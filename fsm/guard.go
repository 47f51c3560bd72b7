package fsm

import (
	"fmt"
	"slices"
	"strings"

	"cube/api"
)

// The guard keeps Cube's promise about data. It lets a command run, compares the state before and after, and takes the
// command back if it would lose data without consent. It judges effects, so a new command is guarded without knowing.

// Clearance is what lets a command pass the guard.
type Clearance struct {
	api.Consent
	// Inspected means that the command was refused before, and that the leader has asked the nodes about the losses.
	Inspected bool `json:",omitempty"`
	// Disproved has the LossKey of those that turned out to be none.
	Disproved []string `json:",omitempty"`
}

// LossKey identifies a loss across two attempts at a command.
func LossKey(l *api.Loss) string {
	return fmt.Sprintf("%s %s %s", l.Kind, l.Data.Volume, l.Data.NodeID)
}

// Refusal is the error of a command that the guard has taken back. The state doesn't know everything, so the losses of
// the kind api.LossSecondWriter are only suspected. None has a message yet.
type Refusal struct {
	Losses []api.Loss
}

func (r *Refusal) Error() string { return r.Unwrap().Error() }

// Unwrap gives the refusal its code.
func (r *Refusal) Unwrap() error {
	return api.Errorf(api.CodeDataLoss, "the change would lose data of %s (%s)", r.Losses[0].Name, r.Losses[0].Kind)
}

// Without returns the losses that the clearance doesn't cover, or nil if there are none. Both may be nil.
func (r *Refusal) Without(c *Clearance) *Refusal {
	if r == nil {
		return nil
	}
	left := slices.DeleteFunc(slices.Clone(r.Losses), func(l api.Loss) bool {
		return c != nil && (c.Covers(&l) || slices.Contains(c.Disproved, LossKey(&l)))
	})
	if len(left) == 0 {
		return nil
	}
	return &Refusal{Losses: left}
}

// unguarded lists the commands that decide nothing about data.
func unguarded(b Body) bool {
	switch b.(type) {
	case *RegisterNode, *NodeReady, *NodesDown, *EnginesLost, *UpdateStatuses, *RecordVolumeSizes:
		return true // They record what has already happened.
	case *CommitPlan:
		return true // It carries out what guarded commands have asked for, and checks each placement's bindings.
	case *Reap:
		return true // It deletes the rows of what has ended. Bindings outlive them.
	case *DeletePreview:
		return true // Creating a preview is consent to its deletion, and no other namespace can use its volumes.
	case *RaiseEpoch:
		return true // It runs on the restored state. RestoreLosses compares that with the present one.
	}
	return false
}

// guard runs a command, unless that loses data without consent.
func (s *state) guard(c *Command) Result {
	if unguarded(c.Body) {
		return s.dispatch(c)
	}
	saved := s.savepoint()
	result := s.dispatch(c)
	if result.Err != nil {
		return result
	}
	diff := comparison{before: &saved.tables, after: &s.tables, automatic: strings.HasPrefix(c.Who, "leader/")}
	if r, ok := c.Body.(*ReleaseVolume); ok {
		diff.deleted = r.Deleted
	}
	for _, k := range s.changes[len(saved.changes):] {
		diff.row(k)
	}
	if d, ok := c.Body.(*DeleteVolume); ok {
		diff.deletion(d)
	}
	if r, ok := c.Body.(*ReleaseWriteLocks); ok {
		diff.unlocked(r.Node)
	}
	refusal := diff.Without(c.Clearance)
	if refusal == nil {
		return result
	}
	s.rollBack(saved)
	return refused(s.index, refusal)
}

// savepoint returns what rollBack needs. It takes constant time, because the tables are copied on write.
func (s *state) savepoint() *state {
	saved := *s
	saved.tables = s.snapshot().tables
	saved.systemJobs = s.systemJobs.Copy()
	return &saved
}

// rollBack undoes what a command has done since the savepoint. No reader has seen it.
func (s *state) rollBack(saved *state) {
	for _, name := range s.names[len(saved.names):] {
		delete(s.handles, name)
	}
	for _, h := range saved.spare[len(s.spare):] {
		delete(s.handles, s.names[h])
	}
	*s = *saved
}

// awaitsInspection reports whether the leader will propose the command again, so that its outcome is still open.
func awaitsInspection(c *Command, r Result) bool {
	_, refused := r.Err.(*Refusal)
	return refused && (c.Clearance == nil || !c.Clearance.Inspected)
}

// SubmissionLosses returns what the guard would say about the jobs, as they would be stored. It is nil if nothing.
func (t *tables) SubmissionLosses(jobs ...*api.Job) *Refusal {
	diff := comparison{before: t, after: t}
	for _, j := range jobs {
		diff.job(j.Name, j.KeepCounts(t.currentJob(j.Name)))
	}
	return diff.Without(nil)
}

// RestoreLosses is like SubmissionLosses for replacing the whole state with an earlier one of the same cluster.
func (s *Snapshot) RestoreLosses(restored *Snapshot) *Refusal {
	diff := comparison{before: &s.tables, after: &restored.tables}
	for _, j := range s.jobs.all() {
		diff.job(j.name, restored.Job(j.name))
		if restored.Job(j.name) == nil && len(restored.volumes.copiesOf(j.name)) == 0 {
			diff.mounts(j.current(), &api.Job{Name: j.name}) // It may have had another name then, with other data.
		}
	}
	diff.passwords()
	return diff.Without(nil)
}

// RemovalLosses returns the volumes that the guard would name if the node were removed.
func (s *Snapshot) RemovalLosses(n *api.Node) []api.Loss {
	diff := comparison{before: &s.tables, after: &s.tables}
	diff.removal(n)
	return diff.Losses
}

// comparison collects the losses between two states.
type comparison struct {
	Refusal
	before, after *tables
	// automatic is set for the leader's own decisions. Nobody could consent, so only data that is known counts.
	automatic bool
	deleted   bool // the command follows the deletion of a volume, which explains why its node lacks it
	compared  map[WatchKey]bool
}

// first reports whether the row has yet to be compared, and notes that it has been.
func (c *comparison) first(k WatchKey) bool {
	if c.compared == nil {
		c.compared = map[WatchKey]bool{}
	}
	seen := c.compared[k]
	c.compared[k] = true
	return !seen
}

// row compares a row that has changed.
func (c *comparison) row(k WatchKey) {
	switch {
	case k.Table == TableJobs && c.first(k):
		c.job(k.Key, c.after.currentJob(k.Key))
	case k.Table == TableNodes && c.first(k):
		c.node(k.Key)
	case k.Table == TableVolumes && c.first(k):
		c.releases()
		c.restores()
	case k.Table == TableSecrets && c.first(k):
		c.passwords()
	}
}

// job compares a job with its next state, which is nil if it is purged.
func (c *comparison) job(name string, next *api.Job) {
	row := c.before.jobs.get(name)
	if changesTasks(row.current(), next) {
		c.mounts(row.current(), next)
		c.newMounts(row.current(), next)
		c.imageVolumes(row.current(), next)
		c.splits(row.current(), next)
		c.passwordVariables(row.current(), next)
	}
}

// changesTasks reports whether a job may use its volumes in a new way. Stopping and purging leave them as they are.
func changesTasks(old, next *api.Job) bool {
	return next != nil && !next.Stopped && next.Parent == "" &&
		(old == nil || old.Stopped || !slices.Equal(old.Tasks, next.Tasks))
}

func (c *comparison) node(id string) {
	n, ok := c.before.nodes.get(id)
	if !ok {
		return
	}
	if _, stays := c.after.nodes.get(id); !stays {
		c.removal(n.node)
	}
}

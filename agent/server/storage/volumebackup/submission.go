package volumebackup

import (
	"cmp"
	"fmt"
	"slices"

	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/lib/pgwal"
	"cube/internal/lib/restic"
	"cube/scheduler"
)

const installRestic = "install it with 'sudo apt install restic' or 'sudo dnf install restic'"

func hasRestic(n *api.Node) bool { return n.Attributes[api.AttrRestic] != "" }

// CheckVolumeBackups refuses jobs whose backup blocks could not work. A block that the job already has is let through:
// its failures are reported anyway, and must not hold up an urgent update.
func (s *Service) CheckVolumeBackups(state *fsm.Snapshot, jobs []*api.Job) error {
	for _, j := range jobs {
		if err := checkSlotsStay(state, j); err != nil {
			return err
		}
		for t, r := range j.WrittenVolumes() {
			if r.Backup == nil || backsUp(state.Job(j.Name), r.Source) {
				continue
			}
			if err := s.checkTools(state, j, t, *r); err != nil {
				return fmt.Errorf("job %q: cannot back up volume %s: %w", j.Name, r.AsDeclared(), err)
			}
		}
	}
	return nil
}

// checkSlotsStay refuses the arguments with which PostgreSQL can't start while it has one of Cube's replication slots.
func checkSlotsStay(state *fsm.Snapshot, j *api.Job) error {
	hasSlot := func(s backupstate.Store) bool { return s.Log.Slot }
	for b := range state.VolumeBindings(j.Name, "") {
		v, _ := state.BackedUpVolumeAt(b.NodeID, b.Volume)
		t := j.ForSlot(b.Slot).Task(b.Task)
		if !t.Uses(b.Volume) || !slices.ContainsFunc(v.Stores, hasSlot) {
			continue
		}
		if i := slices.IndexFunc(t.Args, pgwal.ForbidsSlots); i >= 0 {
			mount := slices.IndexFunc(t.Volumes, func(r api.VolumeRequest) bool { return r.Source == b.Volume })
			return api.Errorf(api.CodeConflict, "job %q: PostgreSQL would not start with %s, because volume %s has continuous backups", j.Name, t.Args[i], b.Volume).
				WithHint("First run the file without that argument, with -accept-loss %s, and with backup {} in the volume block. In a Compose file, that is x-cube: {backups: {%s: {}}}", b.Volume, t.Volumes[mount].Destination)
		}
	}
	return nil
}

// NoStoreWarnings names the volumes that a run creates, and that would get backups if the cluster had a store.
func NoStoreWarnings(state *fsm.Snapshot, jobs []*api.Job) []api.Problem {
	var job string
	var volumes []string
	for _, j := range jobs {
		old := state.Job(j.Name)
		for _, r := range j.WrittenVolumes() {
			exists := state.OwnVolume(r.Source).ID != "" || (old != nil && old.Uses(r.Source))
			isNew := r.Kind == api.VolumeOwn && !exists
			if isNew && j.BacksUpByDefault(r.Source) && !slices.Contains(volumes, r.AsDeclared()) {
				job = cmp.Or(job, j.Name)
				volumes = append(volumes, r.AsDeclared())
			}
		}
	}
	if len(volumes) == 0 || len(state.Settings().Backups) > 0 {
		return nil
	}
	return []api.Problem{wording.NoStoreWarning(job, volumes)}
}

func backsUp(j *api.Job, volume string) bool {
	return j != nil && !j.Stopped && j.BacksUp(volume)
}

func (s *Service) checkTools(state *fsm.Snapshot, j *api.Job, t *api.Task, r api.VolumeRequest) error {
	if len(s.backups.Targets()) == 0 {
		return s.noStore()
	}
	if _, err := restic.Find(s.Restic); err != nil {
		return api.Errorf(api.CodeInvalid, "server %s: %w", s.replica.Name(), err)
	}
	if names := nodesWithoutRestic(state, j, t, r); len(names) > 0 {
		return api.Errorf(api.CodeInvalid, "restic is missing on node %s: %s", brief.List(names, 5), installRestic)
	}
	return nil
}

// nodesWithoutRestic looks at the ready nodes that have the task's volume, or could get it.
func nodesWithoutRestic(state *fsm.Snapshot, j *api.Job, t *api.Task, r api.VolumeRequest) (names []string) {
	homes, slots := map[string]bool{}, map[uint32]bool{}
	for b := range state.VolumeBindings(j.Name, "") {
		same := b.Volume == r.Source || b.Label.Source == r.AsDeclared()
		if same && int64(b.Slot) < int64(t.Count) {
			homes[b.NodeID] = true
			slots[b.Slot] = true
		}
	}
	unbound, allows := len(slots) < int(t.Count), scheduler.Allows(j, t)
	couldGetVolume := func(n *api.Node) bool { return n.Ready() && n.LacksVolume(j, &r) == "" && allows(n) }
	for n := range state.Nodes() {
		if n.Status != api.NodeReady || hasRestic(n) {
			continue
		}
		if homes[n.ID] || (unbound && couldGetVolume(n)) {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

package recovery

import (
	"cmp"
	"slices"
	"time"

	"cube/agent/server/machines/leases"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// Missing returns what the cluster lacks for any failover, or "".
func (s *Service) Missing(state *fsm.Snapshot) string {
	if voters := s.leases.Voters(); !leases.Possible(state, voters) {
		return wording.FailoverNeeds(voters, len(state.Settings().Backups))
	}
	return ""
}

// obstacle returns why a job can't fail over from a node, whatever its backups are like, or "".
func (s *Service) obstacle(state *fsm.Snapshot, node string, j *api.Job) string {
	if missing := s.Missing(state); missing != "" {
		return missing
	}
	for _, b := range state.HostBindingsOn(node) {
		if b.Job == j.Name && !b.Unused {
			return wording.WritesOutsideVolumes("host path", b.Source)
		}
	}
	for _, l := range state.WriteLocks() {
		if l.NodeID == node && l.Job == j.Name {
			return wording.WritesOutsideVolumes("shared directory", l.Directory)
		}
	}
	for b := range state.VolumeBindings(j.Name, "") {
		sharesFate := func(o api.VolumeBinding) bool { return j.Together || o.Instance() == b.Instance() }
		isReplicated := b.NodeID == node && j.Replicates(b.Slot, b.Volume)
		if isReplicated && slices.ContainsFunc(volumesOf(state, node, j), sharesFate) {
			return wording.WritesOutsideVolumes("replicated volume", b.Volume)
		}
	}
	for _, b := range volumesOf(state, node, j) {
		switch {
		case b.Label.Kind != api.VolumeOwn:
			return wording.WritesOutsideVolumes("host volume", b.Volume)
		case slices.ContainsFunc(writersOf(state, node, b.Volume), func(t *api.Task) bool { return !t.CanFreeze() }):
			return wording.WriterCannotFreeze(b.Volume)
		case state.Lease(node, b.Volume).State == "":
			return wording.LeaseNotEnforced(state.Node(node), b.NodeName)
		}
	}
	return ""
}

// volumesOf returns the volumes that a job waits for if a node is lost, other than those that it replicates itself.
func volumesOf(state *fsm.Snapshot, node string, j *api.Job) (found []api.VolumeBinding) {
	for b := range state.VolumeBindings(j.Name, "") {
		isListed := slices.ContainsFunc(found, func(o api.VolumeBinding) bool { return o.Volume == b.Volume })
		if b.NodeID == node && !b.Borrowed && !b.Use.Unused && !isListed && !j.Replicates(b.Slot, b.Volume) {
			found = append(found, b)
		}
	}
	return found
}

// Forecast says what would become of a job's data if a node died now. It returns nil if the job has none there that a
// failover could concern. It doesn't look for room.
func (s *Service) Forecast(state *fsm.Snapshot, node string, j *api.Job, now time.Time) *api.FailoverForecast {
	n, volumes := state.Node(node), volumesOf(state, node, j)
	if !j.FailsOver() {
		if len(volumes) == 0 || api.IsPreview(j.Namespace()) {
			return nil
		}
		return &api.FailoverForecast{Job: j.Name, Lacks: wording.NoFailoverKey(j)}
	}
	f := &api.FailoverForecast{Job: j.Name, After: j.Failover.Wait(), Lacks: s.obstacle(state, node, j)}
	if n == nil || (len(volumes) == 0 && (f.Lacks == "" || s.Missing(state) != "")) {
		return nil
	}
	if images := s.lonelyImages.Load(); images != nil && (*images)[[2]string{node, j.Name}] != "" {
		f.Lacks = cmp.Or(f.Lacks, wording.LacksLocalImage("no other node has", (*images)[[2]string{node, j.Name}]))
	}
	for _, b := range volumes {
		standby := s.volumes.StandbyStatus(state, state.VolumeAt(node, b.Volume))
		if standby.Volume != "" {
			f.Standbys = append(f.Standbys, standby)
		}
		if standby.Protects() {
			f.Switching = append(f.Switching, b.Task)
			continue
		}
		if v := n.Volume(b.Volume); v == nil || v.Empty || !isWritten(state, node, b.Volume) {
			continue
		}
		stores := state.VolumeBackups(node, b.Volume)
		good, atRisk := api.LastGoodBackup(stores), api.WritesAtRisk(stores, now)
		f.AtMost = max(f.AtMost, atRisk)
		if good == nil || good.Dump || atRisk > j.Failover.LossLimit() {
			f.Lacks = cmp.Or(f.Lacks, wording.BackupUnfit(b.Volume, good, atRisk, j.Failover.LossLimit()))
		}
	}
	if len(volumes) > 0 && len(f.Switching) == len(volumes) {
		f.After = 0
	}
	return f
}

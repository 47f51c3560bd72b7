package show

import (
	"cmp"
	"fmt"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
)

// NodeVolumes lists the node's volumes and shared directories.
func NodeVolumes(s *cli.Session, f cli.Format, n *api.NodeView) {
	t := cli.NewTable("Name", "Access", "Used By", "Path")
	t.NoTruncate = []string{"Name"}
	t.Optional = []string{"Path"}
	for i := range n.Volumes {
		v := &n.Volumes[i]
		t.Add(v.Name, accessInUse(v, n.VolumeUse[v.Name]), n.VolumeUse[v.Name].String(), v.Path)
	}
	for _, name := range cli.SortedKeys(n.VolumeUse) {
		if n.Volume(name) == nil {
			t.Add(name, "", n.VolumeUse[name].String(), "no longer on the node")
		}
	}
	if len(t.Rows) > 0 {
		s.Section("Volumes")
		s.PrintTable(f, t)
	}
	shared := cli.NewTable("Name", "Status", "Path")
	for _, d := range n.SharedDirectories {
		status := "writable"
		if d.Unavailable {
			status = "unavailable"
		} else if d.ReadOnly {
			status = "read-only"
		}
		shared.Add(d.Name, status, d.Path)
	}
	if len(shared.Rows) > 0 {
		s.Section("Shared Directories")
		s.PrintTable(f, shared)
	}
}

// AllocVolumes lists the instance's volumes.
func AllocVolumes(s *cli.Session, f cli.Format, a *api.Allocation) {
	if len(a.Volumes)+len(a.SharedMounts) == 0 {
		return
	}
	s.Section("Volumes")
	t := cli.NewTable("Name", "Volume", "Access", "Destination")
	for _, v := range a.Volumes {
		t.Add(v.Name, v.Source, v.Access, v.Destination)
	}
	for _, m := range a.SharedMounts {
		t.Add(m.Name, m.Source+" (shared directory)", m.Access, m.Destination)
	}
	s.PrintTable(f, t)
}

// NewVolumes prints a line for each volume that a submission creates.
func NewVolumes(s *cli.Session, volumes []api.NewVolume) {
	for _, v := range volumes {
		s.Print(cli.Printable(v.String()) + "\n")
	}
}

// AccessText formats the volume's access mode.
func AccessText(v *api.VolumeView) string {
	if v.Gone && v.NodeStatus == "" {
		return "node was removed"
	}
	if v.Gone {
		return "no longer on the node"
	}
	return accessInUse(&v.NodeVolume, v.Hold)
}

// accessInUse returns the mode of the volume's writers. If it has none, it returns what the volume permits.
func accessInUse(v *api.NodeVolume, users api.VolumeUsers) string {
	switch {
	case users.Single:
		return api.AccessSingleWriter
	case v.ReadOnly:
		return api.AccessMultiReader
	case users.Writers == 0:
		return "any"
	}
	return api.AccessMultiWriter
}

// VolumeNode returns the name of the volume's node. If the node is down or has been removed, its ID and status are
// included, because another node may now have the same name.
func VolumeNode(v *api.VolumeView) string {
	if v.NodeStatus == "" || v.NodeStatus == api.NodeDown {
		return fmt.Sprintf("%s (%.8s, %s)", v.NodeName, v.NodeID, cmp.Or(v.NodeStatus, "removed"))
	}
	return v.NodeName
}

// VolumeSize returns the size that the volume's node reported last.
func VolumeSize(v *api.VolumeView) string {
	switch {
	case v.Size > 0:
		return wording.Size(v.Size)
	case v.Empty && v.NodeStatus != api.NodeDown: // An instance may still be writing on a node that is down.
		return "empty"
	}
	return "unknown"
}

// LastBackup returns the age of the volume's last good backup, and what is wrong with its backups.
func LastBackup(f cli.Format, v *api.VolumeView) string {
	last := api.LastBackupOf(v.Backups) // An older server doesn't send v.LastBackup.
	text := string(last.State)
	switch last.State {
	case api.BackupStateOff:
		return text
	case api.BackupStateUnknown:
		text = f.Ago(last.At) + " or later"
	case api.BackupStateUnchanged:
		text = f.Ago(last.At) + ", unchanged"
	case api.BackupStateTaken:
		text = f.Ago(last.At)
	}
	switch v.BackupFault {
	case "":
		return text
	case api.BackupFailed:
		return text + " (failing)"
	}
	return text + " (" + string(v.BackupFault) + ")"
}

// UsedBy summarizes the instances that use a volume, such as "db[0] and 2 others".
func UsedBy(v *api.VolumeView) string {
	var names []string
	for _, c := range v.Claims {
		names = append(names, c.Name)
	}
	switch {
	case v.Move != nil && v.Move.IsRestore():
		return "restore to " + v.Move.ToName
	case v.State == api.CopyConflicting && v.Move == nil:
		return "nobody (a conflicting copy)"
	case v.State == api.CopyReplaced && v.Move == nil && len(names) == 0:
		return "nobody (an old copy)"
	case v.Emptied:
		return "nobody (it was emptied or swapped)"
	case v.Move != nil:
		return "move to " + v.Move.ToName
	case len(names) == 0 && len(v.Bindings) > 0:
		stillUsed := slices.ContainsFunc(v.Bindings, func(b api.VolumeBinding) bool { return !b.Use.Unused })
		if !stillUsed {
			return "nobody (kept for " + BoundTo(v) + ")"
		}
		return BoundTo(v) + " (not running)"
	}
	return SomeNames(names)
}

// BoundTo lists the instances whose data is stored in the volume.
func BoundTo(v *api.VolumeView) string {
	var names []string
	for _, b := range v.Bindings {
		names = append(names, b.Instance())
	}
	return SomeNames(names)
}

// SomeNames shortens a list of names for a table or a sentence. It returns "nobody" for an empty list.
func SomeNames(names []string) string {
	switch n := len(names); n {
	case 0:
		return "nobody"
	case 1:
		return names[0]
	case 2:
		return names[0] + " and " + names[1]
	default:
		return fmt.Sprintf("%s and %d others", names[0], n-1)
	}
}

// VolumeSource describes the volume's origin.
func VolumeSource(v *api.VolumeView) string {
	switch {
	case v.Gone:
		return ""
	case v.IsConfigured():
		return "configuration"
	case v.Made.By == "" && v.Restore != "":
		return "restored"
	}
	return "created by " + cmp.Or(v.Made.By, "unknown")
}

// VolumeMoveText describes an in-progress move.
func VolumeMoveText(m *api.VolumeMove) string {
	switch {
	case m.Stage == api.MoveStopping:
		return "waiting for instances to stop using the volume"
	case m.Promotion != "" && m.Stage != api.MoveReverting:
		return "promoting the standby on " + m.ToName
	case m.Stage == api.MoveChecking && !m.IsRestore():
		return "waiting for the restore that it goes along with"
	case m.Stage == api.MoveCopying && m.Received:
		return "copied, waiting for the volumes that it goes along with"
	case m.Stage == api.MoveSwitched && m.IsRestore():
		return "copied, waiting for " + m.ToName + " to put the files in place"
	case m.Stage == api.MoveSwitched:
		return "copied, waiting for " + m.FromName + " to delete the original"
	case m.Stage == api.MoveReverting:
		return "failed (" + wording.Reason(m.Failure) + "), waiting for " + m.ToName + " to delete the copy"
	case m.IsImport():
		return "storing the imported files"
	case m.IsRestore() && m.Backup.Source != api.FromBackup:
		return "preparing the copy"
	case m.Stage == api.MoveChecking && m.Total == 0:
		return "reading the backup"
	case m.Total == 0:
		return "copying"
	case m.IsRestore() && m.Stage == api.MoveCopying && m.Copied == m.Total:
		return "switching to the restored files"
	}
	return fmt.Sprintf("copying, %d%% of %s", 100*m.Copied/m.Total, wording.Size(m.Total))
}

// AddStandbys adds a line for each of a job's databases that should have a standby.
func AddStandbys(b *cli.Block, status *api.JobStatus) {
	for _, s := range status.Standbys {
		b.Add("Standby", "%s", cli.Printable(s.Volume+": "+s.Text))
	}
}

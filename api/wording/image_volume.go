package wording

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"cube/api"
)

// UndeclaredVolumes refuses the VOLUMEs of a task's image, or of one of its parts, and gives the lines to paste.
func UndeclaredVolumes(t *api.Task, part string, paths []string) string {
	c := t.Container(part)
	var lines []string
	for _, p := range paths {
		line := fmt.Sprintf("image %s has a VOLUME at %s, ", api.ShortImage(c.Image), p)
		scratch := fmt.Sprintf("\n  ephemeral_disk { destination = %q }", p)
		name := api.VolumeNameAt(t.Name, p)
		volume := fmt.Sprintf("\n  volume %q { destination = %q }\nIf they may be lost, add this instead:", name, p)
		unlisted := slices.IndexFunc(t.Mounts(), func(r api.VolumeRequest) bool { return r.Destination == p })
		onHost := slices.IndexFunc(t.LastingMounts(), func(r api.VolumeRequest) bool { return r.Destination == p })
		near := c.Misplaced(p)
		switch {
		case unlisted >= 0:
			line += fmt.Sprintf("which %[1]q doesn't mount. To use the task's volume, add this to %[1]q:\n  volumes = [%q]\nIf its files may be lost, add this instead:\n  config { tmpfs = [%q] }", part, t.Mounts()[unlisted].Name, p)
		case onHost >= 0:
			line += fmt.Sprintf("which %[1]q doesn't mount. To use the task's host path, add this to %[1]q:\n  config { host_paths = [%q] }\nIf its files may be lost, add this instead:\n  config { tmpfs = [%q] }", part, t.LastingMounts()[onHost].Source+":"+p, p)
		case near != nil && near.Name == "":
			line += fmt.Sprintf("but host path %s is at %s. If the program keeps its data in the VOLUME, change that entry of host_paths to:\n  %q\nIf the VOLUME's own files may be lost, add this to the task instead:%s", near.Source, near.Destination, near.Source+":"+p, scratch)
		case near != nil && near.Destination == "/var/lib/postgresql/data" && p == "/var/lib/postgresql":
			line += fmt.Sprintf("but volume %q is at %s, as for PostgreSQL 17 and earlier. If it has data, a new major version can't read that: follow \"Upgrade PostgreSQL\" in 'cube docs daily-tasks'. For a new database, change the volume to:\n  destination = %q", near.Name, near.Destination, p)
		case near != nil:
			line += fmt.Sprintf("but volume %q is at %s. If the program keeps its data in the VOLUME, change the volume to:\n  destination = %q\nIf the VOLUME's own files may be lost, add this to the task instead:%s", near.Name, near.Destination, p, scratch)
		case part != "":
			line += fmt.Sprintf("which the task doesn't declare. To keep its files, add volumes = [%q] to %q, and this to the task:%s%s", name, part, volume, scratch)
		default:
			line += "which the task doesn't declare. To keep its files, add this to the task:" + volume + scratch
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\nAlso, ")
}

// VolumeEscapesBackups refuses to give a VOLUME a volume of its own inside one that has backups.
func VolumeEscapesBackups(image, path string, outer *api.VolumeRequest) string {
	return fmt.Sprintf("image %s has a VOLUME at %s, whose files would be missing from volume %q and its backups: mount that volume at %[2]s instead of %[4]s. If those files may be lost, add x-cube: {scratch: [%[2]s]} to the service, or an ephemeral_disk to the task", api.ShortImage(image), path, outer.Name, outer.Destination)
}

// VolumeBesideVolume warns that a VOLUME has got a volume of its own, although another may have been meant for it.
func VolumeBesideVolume(job, task, path string, near *api.VolumeRequest) api.Problem {
	name := cmp.Or(near.Name, near.Source)
	return JobWarning(job,
		fmt.Sprintf("the image of %s has a VOLUME at %s, whose files go to a volume of their own, not to %q", task, path, name),
		fmt.Sprintf("If %q is meant for them, mount it at %s instead of %s.", name, path, near.Destination))
}

func newImageVolume(l *api.Loss, volume string) string {
	return fmt.Sprintf("the new image of %s has a VOLUME at %s, so it may start empty there instead of using the data in %s. Keep the old image, or if the new one can read that data, mount the volume at %[2]s", l.Data.Instance, l.Path, volume)
}

package api

import "cmp"

// EphemeralDisk gives each task instance its own directory, which survives restarts on the same node. Unless Sticky is
// set, the directory is deleted along with the instance.
type EphemeralDisk struct {
	Destination string `json:",omitempty"` // path in the container; defaults to DefaultEphemeralDisk
	// Sticky places a replacement instance on the same node if possible, where it reuses the previous instance's
	// directory.
	Sticky bool `json:",omitempty"`
	// Move controls whether a sticky directory is migrated when its slot moves to another node. Valid values are
	// DiskMoveNever and "" (meaning DiskMoveMust).
	Move string `json:",omitempty"`
}

// Sticky reports whether a new instance inherits its directory from the previous instance in the same slot.
func (t *Task) Sticky() bool { return t.EphemeralDisk != nil && t.EphemeralDisk.Sticky }

// MovesData reports whether the task's ephemeral disk data is migrated between nodes.
func (t *Task) MovesData() bool { return t.Sticky() && t.EphemeralDisk.Move != DiskMoveNever }

func (t *Task) canonicalizeEphemeralDisk() {
	if t.EphemeralDisk == nil {
		return
	}
	d := *t.EphemeralDisk // make a copy, since tasks may share the original
	if !TraitsOf(t.Driver).HostFiles {
		d.Destination = cmp.Or(d.Destination, DefaultEphemeralDisk)
	}
	if d.Move == DiskMoveMust && d.Sticky {
		d.Move = ""
	}
	t.EphemeralDisk = &d
}

func (t *Task) validateEphemeralDisk() error {
	d := t.EphemeralDisk
	if d == nil {
		return nil
	}
	hostFiles := TraitsOf(t.Driver).HostFiles
	if hostFiles && d.Destination != "" {
		return in("ephemeral_disk", errorAt("destination",
			"destination is not supported by the %s driver: read the path from CUBE_ALLOC_DIR", t.Driver))
	}
	if !hostFiles {
		if err := checkDestination(d.Destination); err != nil {
			return in("ephemeral_disk", err)
		}
	}
	for i := range t.Volumes {
		if v := &t.Volumes[i]; v.Destination == d.Destination && d.Destination != "" {
			return in("ephemeral_disk", errorAt("destination", "destination %.80q is already used by volume %q",
				d.Destination, v.Name))
		}
	}
	switch d.Move {
	case "", DiskMoveMust, DiskMoveNever:
	case "try":
		return in("ephemeral_disk", errorAt("move", `move = "try" is not supported, because it loses data by chance: remove it to wait for the data, or use "never" to start empty on another node`))
	default:
		return in("ephemeral_disk", notOneOf("move", d.Move, DiskMoveMust, DiskMoveNever))
	}
	if d.Move != "" && !d.Sticky {
		return in("ephemeral_disk", errorAt("move", "move requires sticky = true"))
	}
	if t.MovesData() && t.Migrate.Order == OrderStartFirst {
		return in("migrate",
			errorAt("order", "order = %q is not allowed with a sticky ephemeral_disk, because its data cannot be moved while an instance is running: use %q, or move = %q in ephemeral_disk",
				OrderStartFirst, OrderStopFirst, DiskMoveNever))
	}
	if d.Sticky && t.Update.Canary > 0 {
		return in("update",
			errorAt("canary",
				"canary is not allowed with a sticky ephemeral_disk, which only one instance can use at a time"))
	}
	if d.Sticky && t.Update.Order == OrderStartFirst {
		return in("update",
			errorAt("order", "order = %q is not allowed with a sticky ephemeral_disk, which only one instance can use at a time: use %q", OrderStartFirst, OrderStopFirst))
	}
	return nil
}

// Values of EphemeralDisk.Move, which specifies what happens to the data in a sticky directory if the next instance
// runs on another node.
const (
	DiskMoveMust  = "must"  // do not start the instance until its data has been migrated
	DiskMoveNever = "never" // leave the data on the old node
)

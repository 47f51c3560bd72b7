package api

import "cmp"

// EphemeralDisk gives each task instance its own directory, which survives restarts on the same node. It is scratch
// space, and is deleted along with the instance.
type EphemeralDisk struct {
	Destination string `json:",omitempty"` // path in the container; defaults to DefaultEphemeralDisk
}

func (t *Task) canonicalizeEphemeralDisk() {
	if t.EphemeralDisk == nil {
		return
	}
	d := *t.EphemeralDisk // make a copy, since tasks may share the original
	if !TraitsOf(t.Driver).HostFiles {
		d.Destination = cmp.Or(d.Destination, DefaultEphemeralDisk)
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
	for _, v := range t.Mounts() {
		if v.Destination == d.Destination && d.Destination != "" {
			return in("ephemeral_disk", errorAt("destination", "destination %.80q is already used by volume %q",
				d.Destination, v.Name))
		}
	}
	return nil
}

package api

import (
	"cmp"
	"fmt"
	"slices"
)

// EphemeralDisk gives each task instance its own directory, which survives restarts on the same node. It is scratch
// space, and is deleted along with the instance.
type EphemeralDisk struct {
	Destination string `json:",omitempty"` // path in the container; defaults to DefaultEphemeralDisk
}

func (t *Task) canonicalizeEphemeralDisks() {
	if TraitsOf(t.Driver).HostFiles {
		return
	}
	t.EphemeralDisks = slices.Clone(t.EphemeralDisks) // Tasks may share the original.
	for i, d := range t.EphemeralDisks {
		t.EphemeralDisks[i].Destination = cmp.Or(d.Destination, DefaultEphemeralDisk)
	}
}

func (t *Task) validateEphemeralDisks() error {
	if len(t.EphemeralDisks) > MaxTaskVolumes {
		return tooMany("", "ephemeral_disk blocks", MaxTaskVolumes, len(t.EphemeralDisks))
	}
	for i, d := range t.EphemeralDisks {
		block := "ephemeral_disk"
		if i > 0 {
			block = fmt.Sprint("ephemeral_disk ", i+1)
		}
		err := d.validate(t)
		if err == nil && slices.Contains(t.EphemeralDisks[:i], d) {
			err = errorAt("", "another ephemeral_disk has the same destination: remove one")
		}
		if err != nil {
			return inBlock(block, err)
		}
	}
	return nil
}

func (d EphemeralDisk) validate(t *Task) error {
	if TraitsOf(t.Driver).HostFiles {
		if d.Destination == "" {
			return nil
		}
		return errorAt("destination",
			"destination is not supported by the %s driver: read the path from CUBE_ALLOC_DIR", t.Driver)
	}
	for _, v := range t.Mounts() {
		if v.Destination == d.Destination {
			return errorAt("destination", "destination %.80q is already used by volume %q", d.Destination, v.Name)
		}
	}
	return checkDestination(d.Destination)
}

package api

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
)

// Limits on the number of volumes.
const (
	MaxTaskVolumes = 64  // per task
	MaxNodeVolumes = 256 // per node
)

// CheckVolumes validates the volumes reported by a node, which must be sorted by name. CheckVolumes runs when log
// entries are applied, so bump the FSM version if you change what it accepts.
func CheckVolumes(volumes []NodeVolume) error {
	if len(volumes) > MaxNodeVolumes {
		return Errorf(CodeInvalid, "at most %d volumes are allowed, got %d", MaxNodeVolumes, len(volumes))
	}
	for i, v := range volumes {
		if err := CheckVolumeName(v.Name); err != nil {
			return Errorf(CodeInvalid, "volume name %.80q %w", v.Name, err)
		}
		if err := v.Namespaces.Check(); err != nil {
			return Errorf(CodeInvalid, "volume %q: %w", v.Name, err)
		}
		systemRoot := v.System && v.Path == "/"
		if err := checkDirectory(v.Path); err != nil && !systemRoot {
			return Errorf(CodeInvalid, "volume %q: path %.80q %w", v.Name, v.Path, err)
		}
		if i > 0 && cmp.Compare(volumes[i-1].Name, v.Name) >= 0 {
			return Errorf(CodeInvalid, "volumes must be sorted by name and unique: %q is out of order", v.Name)
		}
	}
	return nil
}

// checkDirectory checks that text is a clean absolute path and contains no characters that container engines treat as
// separators. Callers should prefix the error with the path.
func checkDirectory(text string) error {
	switch {
	case !strings.HasPrefix(text, "/") || path.Clean(text) != text:
		return fmt.Errorf("must be a normalized absolute path, such as /srv/data")
	case text == "/":
		return fmt.Errorf("must not be the root directory")
	case !printableUpTo(text, maxText) || strings.ContainsAny(text, ":,"):
		return fmt.Errorf("must be at most %d bytes of printable text without colons or commas", maxText)
	}
	return nil
}

func (t *Task) validateVolumes() error {
	mounts := t.Mounts()
	if len(mounts) > MaxTaskVolumes {
		return tooMany("", "volumes", MaxTaskVolumes, len(mounts))
	}
	for i := range mounts {
		v := &mounts[i]
		block := fmt.Sprintf("volume %q", v.Name)
		if err := CheckName(v.Name); err != nil {
			return errorAt(block, "volume name %.80q %w", v.Name, err)
		}
		if err := v.validate(t.Driver); err != nil {
			return inBlock(block, err)
		}
		if err := v.validateFiles(t.Driver); err != nil {
			return inBlock(block, err)
		}
		if t.Update.Order == OrderStartFirst && v.OneWriter() {
			return inBlock("update",
				errorAt("order", "order = %q is not allowed with the single-writer volume %q, because both instances would write to it: use %q, or access = %q",
					OrderStartFirst, v.Name, OrderStopFirst, AccessMultiWriter))
		}
		if t.Update.Canary > 0 && v.OneWriter() {
			return inBlock("update", errorAt("canary", "canary is not allowed with the single-writer volume %q, because the canary and the old instance would both write to it", v.Name))
		}
		for _, o := range mounts[:i] {
			switch {
			case o.Name == v.Name:
				return errorAt(block, "volume %q is defined twice", v.Name)
			case o.Source == v.Source && !v.agreesWith(o):
				return inBlock(block, errorAt("source", "volume %q also writes to %q, so access and replicated must be the same in both", o.Name, v.Source))
			case o.Destination == v.Destination && v.Destination != "":
				return inBlock(block, errorAt("destination", "destination %.80q is already used by volume %q", v.Destination,
					o.Name))
			}
		}
	}
	return nil
}

func (r *VolumeRequest) validate(driver string) error {
	for _, source := range []string{r.Source, r.AsDeclared()} {
		if err := CheckVolumeName(source); err != nil {
			return errorAt("source", "source %.80q %w", source, err)
		}
	}
	if modes := append(AccessModes(), AccessWriterPerTask); !slices.Contains(modes, r.Access) {
		return notOneOf("access", r.Access, modes...)
	}
	if r.Replicated && r.Access != AccessSingleWriter {
		return errorAt("replicated", "replicated gives each instance its own volume, so access must be %q, got %q",
			AccessSingleWriter, r.Access)
	}
	hostFiles := TraitsOf(driver).HostFiles
	switch {
	case hostFiles && r.Destination != "":
		return errorAt("destination",
			"destination is not supported by the %s driver: read the path from CUBE_VOLUME_%s",
			driver, VolumeKey(r.Name))
	case hostFiles, r.Destination == "/dev/shm" && !TraitsOf(driver).Program:
		return nil
	case r.Destination == "":
		return errorAt("destination", "destination is required: specify a path in the container, such as /var/lib/data")
	}
	return checkDestination(r.Destination)
}

// agreesWith reports whether one task can have both mounts of a volume.
func (r *VolumeRequest) agreesWith(o VolumeRequest) bool {
	if r.Reads() || o.Reads() {
		return true
	}
	return r.Access == o.Access && r.Replicated == o.Replicated
}

func (r *VolumeRequest) validateFiles(driver string) error {
	program := TraitsOf(driver).Program
	switch {
	case program && r.Seed != nil:
		return errorAt("seed", "the %s driver does not support seed", driver)
	case program && r.Subpath != "":
		return errorAt("subpath", "the %s driver does not support subpath", driver)
	case r.PerInstance && r.Access != AccessSingleWriter && !r.Reads():
		return errorAt("per_instance", "per_instance can't be combined with access: remove one")
	case r.Subpath != "" && !isSubpath(r.Subpath):
		return errorAt("subpath", `subpath must be a normalized relative path such as "a/b", got %.80q`, r.Subpath)
	}
	return r.Seed.Check()
}

// checkDestination checks the path of a directory inside a container.
func checkDestination(path string) error {
	if err := checkDirectory(path); err != nil {
		return errorAt("destination", "destination %.80q %w", path, err)
	}
	for _, kernel := range []string{"/proc", "/sys", "/dev"} {
		if path == kernel || strings.HasPrefix(path, kernel+"/") {
			return errorAt("destination", "destination must not be under %s, got %.80q", kernel, path)
		}
	}
	return nil
}

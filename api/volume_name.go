package api

import (
	"fmt"
	"strings"
)

// A volume that Cube creates is named after the task file's source and its owner, as in Compose: db-data_shop, or
// db-data_shop_staging outside the default namespace. The parts can't contain underscores, so owners never collide.

// everyNodeSuffix marks the volumes of jobs that run on every node. They are never bound, so without it they would look
// like volumes that were released for another job to adopt.
const everyNodeSuffix = "node"

// AttributeMissingVolumes is the node attribute that lists the unavailable volumes of the node's configuration,
// separated by spaces.
const AttributeMissingVolumes = "volume.missing"

// OwnVolume returns the name of the volume that Cube creates for the job when a task file says source.
func (j *Job) OwnVolume(source string) string {
	name := source + "_" + ShortName(j.VolumeOwner())
	switch {
	case j.Type.EveryNode():
		return name + "_" + j.Namespace() + "_" + everyNodeSuffix
	case j.Namespace() != DefaultNamespace:
		return name + "_" + j.Namespace()
	}
	return name
}

// PlainVolumeName returns a volume's name without its owner.
func PlainVolumeName(name string) string {
	plain, _, _ := strings.Cut(name, "_")
	return plain
}

// HasOwnerInName reports whether the name has the form that OwnVolume returns.
func HasOwnerInName(name string) bool { return strings.Contains(name, "_") }

// IsEveryNodeVolume reports whether Cube made the name for a job that runs on every node.
func IsEveryNodeVolume(name string) bool { return strings.Count(name, "_") == 3 }

// CheckVolumeName checks a volume's name, with or without an owner. Callers should prefix the error with the name.
func CheckVolumeName(name string) error {
	for _, part := range strings.SplitN(name, "_", 4) {
		if err := CheckName(part); err != nil {
			return err
		}
	}
	return nil
}

// Creates reports whether a node that lacks the volume creates it when the instance starts.
func (r *VolumeRequest) Creates() bool { return HasOwnerInName(r.Source) && !r.Reads() }

// NewVolume announces a volume that Cube will create.
type NewVolume struct {
	Name        string
	Task        string
	PerInstance bool `json:",omitempty"`
}

func (v NewVolume) String() string {
	if v.PerInstance {
		return fmt.Sprintf("Cube will create an empty volume %s for each new instance of %s, one per node",
			v.Name, v.Task)
	}
	return fmt.Sprintf("Cube will create an empty volume %s for %s", v.Name, v.Task)
}

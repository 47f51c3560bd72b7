package api

import (
	"cmp"
	"fmt"
	"strings"
)

// A volume that Cube creates is named after the task file's source and its first owner, as in Compose: db-data_shop, or
// db-data_shop_staging outside the default namespace. Further instances get db-data_shop.1 and so on. The parts can't
// contain underscores or dots, so owners never collide. What a volume is and whose it is comes from its VolumeLabel.

// perNodeSuffix keeps a job's volumes apart if it comes back with another type.
const perNodeSuffix = "node"

// OwnVolume returns the name of the volume that Cube creates for the job when a task file says source.
func (j *Job) OwnVolume(source string) string {
	name := source + "_" + ShortName(j.VolumeOwner())
	switch {
	case j.Type.EveryNode():
		return name + "_" + j.Namespace() + "_" + perNodeSuffix
	case j.Namespace() != DefaultNamespace:
		return name + "_" + j.Namespace()
	}
	return name
}

// OfferedVolume returns the name of the directory that 'cube volume create' makes for no particular job.
func OfferedVolume(namespace, source string) string {
	if namespace == DefaultNamespace {
		return source
	}
	return source + "__" + namespace
}

func slotVolume(name string, slot uint32) string {
	if slot == 0 {
		return name
	}
	return fmt.Sprint(name, ".", slot)
}

// CheckVolumeName checks that a name is safe for a directory. Callers should prefix the error with the name.
func CheckVolumeName(name string) error {
	_, _, err := splitVolumeName(name)
	return err
}

// splitVolumeName returns the source, the job, the namespace and the suffix. All but the first may be empty.
func splitVolumeName(name string) (parts [4]string, slot uint32, _ error) {
	first, number, _ := strings.Cut(name, ".")
	_, _ = fmt.Sscan(number, &slot)
	hasJob := strings.Contains(first, "_") && !strings.Contains(first, "__")
	if !hasJob || slotVolume(first, slot) != name {
		first = name // Any dot in it doesn't start an instance's number, so CheckName refuses it.
	}
	n := copy(parts[:], strings.SplitN(first, "_", len(parts)))
	for i, part := range parts[:n] {
		noJob := n == 3 && i == 1 && part == ""
		if err := CheckName(part); err != nil && !noJob {
			return parts, 0, err
		}
	}
	return parts, slot, nil
}

// AskedVolume returns the volume that a user asks for by typing SOURCE or SOURCE_JOB. It is only for one that doesn't
// exist yet. The namespace may be empty.
func AskedVolume(namespace, typed string) (v NodeVolume, _ error) {
	parts, slot, err := splitVolumeName(typed)
	if err != nil {
		return v, Errorf(CodeInvalid, "volume name %.80q %w", typed, err)
	}
	source, job, suffix := parts[0], parts[1], parts[3]
	namespace = cmp.Or(namespace, parts[2], DefaultNamespace)
	if err := CheckNamespace(namespace); err != nil {
		return v, err
	}
	if cmp.Or(parts[2], namespace) != namespace {
		return v, Errorf(CodeInvalid, "the name %s is for a volume of namespace %s: choose a name without underscores", typed, parts[2])
	}
	v = NodeVolume{Name: OfferedVolume(namespace, source), Namespaces: NamespaceList{namespace}, Made: &VolumeOrigin{}}
	v.Label.Source = source
	if job == "" {
		return v, nil
	}
	owner := &Job{Name: QualifiedName(namespace, job)}
	if suffix != "" {
		owner.Type = JobSystem
	}
	v.Name = slotVolume(owner.OwnVolume(source), slot)
	v.Label = VolumeLabel{Kind: owner.OwnVolumeKind(), Owner: owner.Name, Source: source, Slot: slot}
	return v, nil
}

// MatchesName reports whether Cube could have given a volume this label and name. Labels come from nodes, and must not
// take names away from other namespaces.
func (l VolumeLabel) MatchesName(name string) bool {
	if CheckName(ShortName(l.Owner)) != nil || CheckVolumeName(l.Source) != nil {
		return false
	}
	if l.Kind == VolumeOffered {
		return true
	}
	asked, err := AskedVolume(NamespaceOf(l.Owner), name)
	if err != nil {
		return false
	}
	return asked.Name == name && asked.Label.Kind == l.Kind
}

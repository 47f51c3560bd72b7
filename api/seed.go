package api

import (
	"cmp"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// Seed is a local directory or file that fills a volume, and whose later changes are applied to it.
type Seed struct {
	Source string // required; a path relative to the task file
	// File is the source's name in the volume, if it is a single file. The servers set it from Submission.Built.
	File string `json:",omitempty"`
	// Digest identifies the image with the files. The servers set it from Submission.Built. In a stored job, it is only
	// empty if the volume is left alone.
	Digest string `json:",omitempty"`
}

// SeedStatus is what the command line has to know about a volume before it packs the volume's seed.
type SeedStatus struct {
	Job     string
	Volume  string // the full name
	Source  string // as in the task file
	Current Seed   // of the job's current version, if that has one
	// Listing lists the files of Current, or else of the seed that the volume last got. Its format is internal.
	Listing []byte `json:",omitempty"`
	HasData bool   `json:",omitempty"` // the volume has files, or its node can't be asked
	Foreign bool   `json:",omitempty"` // the files don't come from a seed, so the volume is left alone
	// Forgotten means that the volume's last seed is unknown, so the next one is recorded without changing any file.
	Forgotten bool `json:",omitempty"`
}

// SeededVolumes returns one request for each of the job's volumes that has a seed. The job may be nil.
func (j *Job) SeededVolumes() (requests []VolumeRequest) {
	if j == nil {
		return nil
	}
	for _, t := range j.Tasks {
		for _, r := range t.Volumes {
			if r.Seed != nil && !slices.ContainsFunc(requests, r.sameSource) {
				requests = append(requests, r)
			}
		}
	}
	return requests
}

// SeedOf returns the seed of a volume, or the zero value. The job may be nil.
func (j *Job) SeedOf(volume string) Seed {
	for _, r := range j.SeededVolumes() {
		if r.Source == volume {
			return *r.Seed
		}
	}
	return Seed{}
}

// SeedDigest returns the digest of the request's seed, or "" if it has none.
func (r *VolumeRequest) SeedDigest() string {
	if r.Seed == nil {
		return ""
	}
	return r.Seed.Digest
}

// MountedPath returns the path within the volume that the task sees, or "" for all of it.
func (r *VolumeRequest) MountedPath() string {
	if r.Seed == nil {
		return r.Subpath
	}
	return cmp.Or(r.Subpath, r.Seed.File)
}

// Check validates the seed, which may be nil.
func (s *Seed) Check() error {
	switch {
	case s == nil:
	case s.Source == "" || len(s.Source) > maxText || !printable(s.Source) || strings.Contains(s.Source, "://") ||
		strings.Contains(s.Source, "${"):
		return errorAt("seed", `seed must be a local path such as "./uploads", without runtime variables`)
	case s.File != "" && !isSubpath(s.File):
		return errorAt("seed", "invalid file name %.80q", s.File)
	case s.Digest != "" && CheckDigest(s.Digest) != nil:
		return errorAt("seed", "%w", CheckDigest(s.Digest))
	}
	return nil
}

func isSubpath(name string) bool {
	return fs.ValidPath(name) && name != "." && len(name) <= maxText && printable(name)
}

// validateSeeds makes sure that a volume is filled, whichever of its users starts first.
func (j *Job) validateSeeds() error {
	seeds := map[string]string{}
	for _, r := range j.SeededVolumes() {
		seeds[r.Source] = r.Seed.Source
	}
	for _, t := range j.Tasks {
		for _, r := range t.Volumes {
			if want := seeds[r.Source]; want != "" && (r.Seed == nil || r.Seed.Source != want) {
				return in(fmt.Sprintf("task %q", t.Name), errorAt(fmt.Sprintf("volume %q", r.Name),
					"every mount of volume %s needs the same seed: set seed = %.80q", r.AsDeclared(), want))
			}
		}
	}
	return nil
}

// ReplacedSuffix is added to the name of a program's file when a seed replaces it with the user's consent.
const ReplacedSuffix = ".cube-old"

// CopiesImage reports whether a new volume may get the files that the image has at the destination.
func (r *VolumeRequest) CopiesImage() bool { return !r.NoCopy && r.Seed == nil && r.Subpath == "" }

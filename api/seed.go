package api

import (
	"cmp"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// Seed is a local directory or file that fills a volume. Until a program changes the volume, an edit replaces it whole.
type Seed struct {
	Source string // required; a path relative to the task file
	// File is the source's name in the volume, if it is a single file. The servers set it from Submission.Built.
	File string `json:",omitempty"`
	// Digest identifies the image with the files. The servers set it from Submission.Built. In a stored job, it is only
	// empty if the volume is left alone.
	Digest string  `json:",omitempty"`
	Use    SeedUse `json:",omitempty"` // the servers set it from Submission.Built
}

// SeedUse says what a node does with a seed.
type SeedUse string

// The uses of a seed.
const (
	SeedReplaces SeedUse = ""        // it fills a new volume, and replaces an earlier seed that no program has changed
	SeedSkipped  SeedUse = "skipped" // it only fills a new volume, because the user has gone on without its edits
	SeedListed   SeedUse = "listed"  // its image has no files, and only serves to notice local edits
)

// HasContent reports whether the seed would fill a new volume.
func (s Seed) HasContent() bool { return s.Digest != "" && s.Use != SeedListed }

// EditConsent returns the Consent.Loss entry with which a user skips the edits to a volume's seed. It covers no other
// loss.
func EditConsent(volume string) string { return volume + "/edit" }

// SeedStatus is what the command line has to know about a volume before it packs the volume's seed.
type SeedStatus struct {
	Job     string
	Volume  string // the full name
	Source  string // as in the task file
	Current Seed   // of the job's current version, if that has one
	// Listing lists the files that local edits are measured against. Its format is internal.
	Listing  []byte `json:",omitempty"`
	HasData  bool   `json:",omitempty"` // the volume has files, or its node can't be asked
	Unseeded bool   `json:",omitempty"` // the volume exists, and has never got a seed
	// Changed means that a program has changed the files, or that they were imported or restored.
	// No seed replaces them.
	Changed bool `json:",omitempty"`
	// Missed means that this has kept Current from arriving, and that nobody has agreed to go on without it.
	Missed bool   `json:",omitempty"`
	Error  string `json:",omitempty"` // why its node has not answered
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
func (r *VolumeRequest) SeedDigest() string { return cmp.Or(r.Seed, &Seed{}).Digest }

// Seeded reports whether a seed would fill the volume if it were new.
func (r *VolumeRequest) Seeded() bool { return r.Seed != nil && r.Seed.HasContent() }

// MountedPath returns the path within the volume that the task sees, or "" for all of it.
func (r *VolumeRequest) MountedPath() string {
	if r.Seed == nil {
		return r.Subpath
	}
	return cmp.Or(r.Subpath, r.Seed.File)
}

// WritableMounts returns the requests with which the job's tasks, sidecars and hooks write to volumes.
func (j *Job) WritableMounts() (requests []VolumeRequest) {
	for _, t := range j.Tasks {
		requests = append(requests, t.Volumes...)
		for _, p := range t.Parts {
			requests = append(requests, p.AsTask(t).Volumes...)
		}
	}
	return slices.DeleteFunc(requests, func(r VolumeRequest) bool { return r.Reads() })
}

// Check validates the seed, which may be nil.
func (s *Seed) Check() error {
	if s == nil {
		return nil
	}
	isURL := strings.Contains(s.Source, "://")
	hasVariables := strings.Contains(s.Source, "${")
	switch {
	case s.Source == "" || !printableUpTo(s.Source, maxText) || isURL || hasVariables:
		return errorAt("seed", `seed must be a local path such as "./uploads", without runtime variables`)
	case s.File != "" && !isSubpath(s.File):
		return errorAt("seed", "invalid file name %.80q", s.File)
	case !slices.Contains([]SeedUse{SeedReplaces, SeedSkipped, SeedListed}, s.Use):
		return errorAt("seed", "invalid use %.80q", s.Use)
	case s.Digest != "" && CheckDigest(s.Digest) != nil:
		return errorAt("seed", "%w", CheckDigest(s.Digest))
	}
	return nil
}

func isSubpath(name string) bool {
	return fs.ValidPath(name) && name != "." && printableUpTo(name, maxText)
}

// validateSeeds makes sure that a volume is filled, whichever of its users starts first.
func (j *Job) validateSeeds() error {
	seeds := map[string]string{}
	for _, r := range j.SeededVolumes() {
		seeds[r.Source] = r.Seed.Source
	}
	for _, t := range j.Tasks {
		for _, r := range t.Volumes {
			want := seeds[r.Source]
			if want == "" {
				continue
			}
			if r.Seed == nil || r.Seed.Source != want {
				return inBlock(fmt.Sprintf("task %q", t.Name), errorAt(fmt.Sprintf("volume %q", r.Name),
					"every mount of volume %s needs the same seed: set seed = %.80q", r.AsDeclared(), want))
			}
		}
	}
	return nil
}

// CopiesImage reports whether a new volume may get the files that the image has at the destination.
func (r *VolumeRequest) CopiesImage() bool { return !r.NoCopy && r.Seed == nil && r.Subpath == "" }

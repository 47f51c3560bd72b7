package volumes

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/seed"
	"cube/internal/model"
)

// seedTimeout limits a question about a seed. The node may have to read as much as the seed has.
const seedTimeout = time.Minute

// SeedStore has the seeds of the retained job versions.
type SeedStore interface {
	// SeedListing returns nil if the store doesn't have the seed.
	SeedListing(ctx context.Context, namespace api.Root, digest string) ([]byte, error)
}

// seededCopy is a volume on its node.
type seededCopy struct {
	*api.Node
	volume string
}

// copiesOf returns the usable copies of the volumes that the job's instances have for a request.
func (s *Service) copiesOf(j *api.Job, r api.VolumeRequest) (copies []seededCopy) {
	snapshot, names := s.replica.Snapshot(), []string{r.Source}
	for b := range snapshot.VolumeBindings(j.Name, "") {
		if b.Label.Source == r.AsDeclared() && j.Needs(b) {
			names = append(names, b.Volume)
		}
	}
	for n := range snapshot.Nodes() {
		for _, v := range n.Volumes {
			usable := !v.IsConfigured() && v.Namespaces.Allows(j.Namespace()) && !v.State.IsSpare()
			if usable && slices.Contains(names, v.Name) {
				copies = append(copies, seededCopy{n, v.Name})
			}
		}
	}
	return copies
}

func (s *Service) askAboutSeed(ctx context.Context, n *api.Node, volume string,
	q model.SeedQuery) (model.SeedAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	var done *model.VolumeDone
	w, err := s.dispatcher.WorkerOf(n.ID)
	if err == nil {
		done, err = w.Volume(ctx, model.VolumeChange{Step: model.VolumeCheckSeed, Name: volume, Seed: q})
	}
	if err != nil {
		return model.SeedAnswer{}, fmt.Errorf("failed to compare volume %s on %s with its seed: %w", volume, n.Name, err)
	}
	return done.Seed, nil
}

// onlyHasSeed reports whether a volume is a mere copy of a file, such as a config file that is mounted writable.
func (s *Service) onlyHasSeed(ctx context.Context, snapshot *fsm.Snapshot, d *api.VolumeData) bool {
	n := snapshot.Node(d.NodeID)
	// A directory or an empty file may be meant for data that the program only writes when it stops.
	file := snapshot.Job(d.Job).ForSlot(snapshot.OwnVolume(d.Volume).Slot).SeedOf(d.Volume).File
	if n == nil || file == "" {
		return false
	}
	if len(snapshot.VolumeBackups(d.NodeID, d.Volume)) > 0 { // A volume with backups holds data.
		return false
	}
	a, err := s.askAboutSeed(ctx, n, d.Volume, model.SeedQuery{})
	return err == nil && a.Untouched && a.Size > 0
}

// DescribeSeeds returns the status of each volume that has a seed.
func (s *Service) DescribeSeeds(ctx context.Context, store SeedStore, jobs []*api.Job) (all []api.SeedStatus, _ error) {
	listed := 0
	for _, j := range jobs {
		for _, r := range j.SeededVolumes() {
			status, err := s.describeSeed(ctx, store, j, r)
			if err != nil {
				return nil, err
			}
			listed += len(status.Listing)
			if listed > seed.MaxListingBytes {
				return nil, api.Errorf(api.CodeTooLarge,
					"the lists of the seeds' files take more than %s in all: submit fewer jobs at once",
					api.FormatBytes(seed.MaxListingBytes))
			}
			all = append(all, status)
		}
	}
	return all, nil
}

func (s *Service) describeSeed(ctx context.Context, store SeedStore, j *api.Job,
	r api.VolumeRequest) (status api.SeedStatus, err error) {
	current := s.replica.Snapshot().Job(j.Name).SeedOf(r.Source)
	status = api.SeedStatus{Job: j.Name, Volume: r.Source, Source: r.AsDeclared(), Current: current}
	base := current.Digest
	status.Listing, err = store.SeedListing(ctx, j.RootNamespace(), base)
	if err != nil {
		return status, err
	}
	listing, _ := seed.Parse(status.Listing)
	emptied := len(listing.Entries) == 1 // Nodes ignore such a seed, as after a revert to a version without files.
	expected := current.Digest != "" && current.Use == api.SeedReplaces && !emptied
	var files []string
	for _, n := range s.copiesOf(j, r) {
		a, err := s.askAboutSeed(ctx, n.Node, n.volume, model.SeedQuery{WantFiles: !expected})
		status.HasData = status.HasData || !a.Empty
		if err != nil {
			status.Error = err.Error()
			continue
		}
		status.Changed = status.Changed || !a.Untouched
		status.Unseeded = status.Unseeded || a.Digest == ""
		files = append(files, a.Files...)
		if a.Digest == "" || a.Digest == current.Digest {
			continue
		}
		switch {
		case expected && !a.Untouched && n.Volume(n.volume).Restore == "":
			status.Missed = true
			base = a.Digest
		case base == "", a.Untouched && !expected: // An edit that was skipped can arrive after all.
			base = a.Digest
		}
	}
	if base != current.Digest {
		status.Listing, err = store.SeedListing(ctx, j.RootNamespace(), base)
	}
	if err == nil && status.Listing == nil && len(files) > 0 { // A checkout that lacks them must still be noticed.
		status.Listing, err = json.Marshal(seed.OfNames(files))
	}
	return status, err
}

// SeedsNotReverted warns about the volumes that won't get the seeds of an earlier version.
func (s *Service) SeedsNotReverted(ctx context.Context, current, target *api.Job) (warnings []api.Problem) {
	for _, r := range target.SeededVolumes() {
		keepsFiles := func(n seededCopy) bool {
			a, err := s.askAboutSeed(ctx, n.Node, n.volume, model.SeedQuery{})
			return err == nil && !a.Untouched && a.Digest != r.Seed.Digest
		}
		if current.SeedOf(r.Source) != *r.Seed && slices.ContainsFunc(s.copiesOf(target, r), keepsFiles) {
			warnings = append(warnings, wording.SeedNotApplied(target.Name, r.Source, r.Seed.Source))
		}
	}
	return warnings
}

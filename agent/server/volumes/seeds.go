package volumes

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/model"
)

// seedTimeout limits a question about a seed. The node may have to read all files that the seed changes.
const seedTimeout = time.Minute

// SeedStore has the seeds of the retained job versions.
type SeedStore interface {
	// SeedListing returns nil if the store doesn't have the seed.
	SeedListing(ctx context.Context, namespace, digest string) ([]byte, error)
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
			usable := v.Made != nil && v.Namespaces.Allows(j.Namespace()) && !slices.Contains(n.SpareCopies, v.Name)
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
	digest := snapshot.Job(d.Job).ForSlot(snapshot.OwnVolume(d.Volume).Slot).SeedOf(d.Volume).Digest
	if n == nil || digest == "" || len(snapshot.VolumeBackups(d.NodeID, d.Volume)) > 0 { // Backups say that it is data.
		return false
	}
	a, err := s.askAboutSeed(ctx, n, d.Volume, model.SeedQuery{Compare: true})
	return err == nil && a.Untouched
}

// DescribeSeeds returns the status of each volume that has a seed.
func (s *Service) DescribeSeeds(ctx context.Context, store SeedStore, jobs []*api.Job) (all []api.SeedStatus, _ error) {
	for _, j := range jobs {
		for _, r := range j.SeededVolumes() {
			status, err := s.describeSeed(ctx, store, j, r)
			if err != nil {
				return nil, err
			}
			all = append(all, status)
		}
	}
	return all, nil
}

func (s *Service) describeSeed(ctx context.Context, store SeedStore, j *api.Job,
	r api.VolumeRequest) (status api.SeedStatus, err error) {
	status = api.SeedStatus{Job: j.Name, Volume: r.Source, Source: r.AsDeclared(),
		Current: s.replica.Snapshot().Job(j.Name).SeedOf(r.Source)}
	if status.Listing, err = store.SeedListing(ctx, j.RootNamespace(), status.Current.Digest); err != nil {
		return status, err
	}
	nodes := s.copiesOf(j, r)
	status.Foreign = len(nodes) > 0
	for _, n := range nodes {
		a, err := s.askAboutSeed(ctx, n.Node, n.volume, model.SeedQuery{WantListing: status.Listing == nil})
		if err != nil && status.Current.Source == "" {
			return status, err // Without the last seed, every file that this computer lacks would count as deleted.
		}
		status.HasData = status.HasData || !a.Empty
		status.Foreign = status.Foreign && (a.Foreign || (err != nil && status.Listing == nil))
		if a.Digest != "" && !a.HasListing {
			if a.Listing, err = store.SeedListing(ctx, j.RootNamespace(), a.Digest); err != nil {
				return status, err
			}
			status.Forgotten = a.Listing == nil && !a.Empty
		}
		if status.Listing == nil {
			status.Listing = a.Listing
		}
	}
	return status, nil
}

// CheckSeeds refuses jobs whose seeds would overwrite what a program has changed. With consent, it tells the nodes to
// go ahead instead. A node checks again before it changes any file, but the old instances have stopped by then.
func (s *Service) CheckSeeds(ctx context.Context, store SeedStore, c api.Consent, jobs ...*api.Job) error {
	var refused []api.Loss
	var accepted []func() error
	for _, j := range jobs {
		for _, r := range j.SeededVolumes() {
			changed := s.replica.Snapshot().Job(j.Name).SeedOf(r.Source).Digest != r.Seed.Digest
			for _, n := range s.copiesOf(j, r) {
				a, err := s.findConflicts(ctx, store, j, r, n)
				switch {
				case err != nil && changed && n.Status != api.NodeDown:
					return err
				case a.Conflicts == "":
				case c.CoversVolume(n.volume):
					accepted = append(accepted, func() error {
						_, err := s.askAboutSeed(ctx, n.Node, n.volume, model.SeedQuery{Accept: r.Seed.Digest})
						return err
					})
				default:
					refused = append(refused, seedConflict(j, n.volume, n.Node, a.Conflicts))
				}
			}
		}
	}
	if len(refused) > 0 {
		return wording.LossError(refused)
	}
	for _, accept := range accepted {
		if err := accept(); err != nil {
			return err
		}
	}
	return nil
}

func seedConflict(j *api.Job, volume string, n *api.Node, paths string) api.Loss {
	l := api.Loss{Kind: api.LossSeedConflict, Name: volume, Path: paths,
		Data: api.VolumeData{Job: j.Name, Volume: volume, NodeID: n.ID, NodeName: n.Name}}
	l.Message = wording.SeedConflict(&l)
	return l
}

// plannedSeeds adds the seeds that a plan has packed, but not uploaded.
type plannedSeeds struct {
	SeedStore
	built []api.BuiltImage
}

func (p plannedSeeds) SeedListing(ctx context.Context, namespace, digest string) ([]byte, error) {
	for _, b := range p.built {
		if b.Digest == digest && b.Listing != nil {
			return b.Listing, nil
		}
	}
	return p.SeedStore.SeedListing(ctx, namespace, digest)
}

// WarnAboutSeeds adds to a forecast what CheckSeeds would refuse.
func (s *Service) WarnAboutSeeds(ctx context.Context, store SeedStore, built []api.BuiltImage, f *api.Forecast,
	jobs []*api.Job) {
	for i, j := range jobs {
		err := s.CheckSeeds(ctx, plannedSeeds{store, built}, api.Consent{}, j)
		if losses := api.LossesOf(err); losses != nil {
			f.Jobs[i].Losses = append(f.Jobs[i].Losses, losses...)
		} else if err != nil {
			f.Warnings = append(f.Warnings, wording.JobWarning(j.Name, err.Error(), "Check the node."))
		}
	}
}

func (s *Service) findConflicts(ctx context.Context, store SeedStore, j *api.Job, r api.VolumeRequest,
	n seededCopy) (a model.SeedAnswer, err error) {
	if r.Seed.Digest == "" {
		return a, nil
	}
	var q model.SeedQuery
	if a, err = s.askAboutSeed(ctx, n.Node, n.volume, q); err != nil || a.Digest == "" || a.Digest == r.Seed.Digest {
		return a, err
	}
	if !a.HasListing {
		q.Base, err = store.SeedListing(ctx, j.RootNamespace(), a.Digest)
		if err != nil {
			return a, err
		}
	}
	q.Next, err = store.SeedListing(ctx, j.RootNamespace(), r.Seed.Digest)
	if err != nil {
		return a, err
	}
	return s.askAboutSeed(ctx, n.Node, n.volume, q)
}

package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/client/core/instance"
	"cube/client/core/launch"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/client/storage/volumestore"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/seed"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

// ApplySeeds gives the task's volumes their seeds, before an instance's first container starts.
func (s *Service) ApplySeeds(ctx context.Context, r *launch.Request, t *api.Task, images driver.ImageSource) error {
	if p := t.Part(r.Instance.Part); p != nil && p.Kind == api.KindPoststop {
		return nil // A seed that replaces the volume's files may be waiting for this allocation to end.
	}
	for _, request := range api.VolumeClaims(t.Volumes) {
		n := s.cfg.Node.Describe()
		v := n.Volume(request.Source)
		if s.cfg.Volumes == nil || v == nil {
			continue
		}
		configured := v.IsConfigured()
		if configured && !request.Seeded() {
			continue
		}
		o := volumestore.SeedOrder{Job: r.Job, Source: seedSource{r, request, images},
			Mounts:      cmp.Or(t.Container(r.Instance.Part), t).UseOf(v.Name).Mounts,
			StopWriters: func(ctx context.Context) error { return s.stopWriters(ctx, r.Main.ID, request) }}
		if request.Seeded() && r.Main.Status.StartedAt == 0 {
			o.Seed = *request.Seed
			if configured || v.ReadOnly || n.LacksVolume(r.Job, &request) != "" {
				return fmt.Errorf("volume %s can't take a seed on node %s: see 'cube volume status %[1]s'", v.Name, n.Name)
			}
		}
		if err := s.cfg.Volumes.ApplySeed(ctx, v, o); err != nil {
			return fmt.Errorf("cannot copy %s to volume %s: %w", o.Seed.Source, v.Name, err)
		}
	}
	return nil
}

// stopWriters ends the other instances that write to a volume, unless they are waiting for the same seed. The servers
// may only replace them once this one is healthy, so waiting for them could take forever.
func (s *Service) stopWriters(ctx context.Context, own api.ID, request api.VolumeRequest) error {
	for {
		var writers []*instance.Allocation
		err := s.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) {
			for a := range r.Allocations() {
				sameSeed := r.Job(a).ForSlot(request.Slot).SeedOf(request.Source) == *request.Seed
				waits := !a.EverStarted() && (sameSeed || r.Task(a) == nil)
				affected := r.WritesTo(a, request.Source) || mountsPartOf(r, a, request.Source)
				if a.ID() != own && !waits && affected {
					writers = append(writers, a)
				}
			}
			for _, a := range writers {
				if r.Task(a) != nil && a.StopReason() == "" { // If its task is unknown, it may not be a writer.
					r.Step(a, instance.Stop{Reason: reason.VolumeReseeding.New(request.Source)})
				}
			}
		})
		if err != nil {
			return err
		}
		if len(writers) == 0 || !signal.Pause(ctx, orphanPoll) {
			return ctx.Err()
		}
	}
}

// mountsPartOf reports whether an instance has a mount that would follow a volume's old files into the trash.
func mountsPartOf(r *runner.Loop, a *instance.Allocation, volume string) bool {
	inside := func(m api.VolumeMount) bool { return m.Subpath != "" || len(m.Covered) > 0 }
	return !a.Ended() && r.Task(a) != nil && slices.ContainsFunc(r.Task(a).UseOf(volume).Mounts, inside)
}

// checkSeed performs model.VolumeCheckSeed.
func (s *Service) checkSeed(ctx context.Context, change model.VolumeChange) (*model.VolumeDone, error) {
	v := s.cfg.Node.Describe().Volume(change.Name)
	if v == nil || v.System {
		return nil, api.Errorf(api.CodeNotFound, "volume %.80s is not available", change.Name)
	}
	answer, err := s.cfg.Volumes.CheckSeed(ctx, v, change.Seed)
	if err != nil {
		return nil, api.Errorf(api.CodeConflict, "%w", err)
	}
	return &model.VolumeDone{Seed: answer}, nil
}

// seedSource gets the seeds of a starting instance from the servers. It implements volumestore.SeedSource.
type seedSource struct {
	start  *launch.Request
	volume api.VolumeRequest
	images driver.ImageSource
}

// A seed is an image with two layers.
const (
	listingLayer = 0
	contentLayer = 1
)

func (s seedSource) Listing(ctx context.Context) (l seed.Listing, _ error) {
	content, layer, err := s.open(ctx, listingLayer)
	if err != nil {
		return l, err
	}
	defer content.Close()
	data, err := io.ReadAll(io.LimitReader(ociarchive.Verify(content, layer), seed.MaxListingBytes+1))
	if err != nil {
		return l, err
	}
	l, err = seed.Parse(data)
	if err != nil {
		return l, err
	}
	if l.Entries == nil || l.Size() > seed.MaxBytes {
		return l, errors.New("the seed is empty or too large")
	}
	return l, nil
}

func (s seedSource) Content(ctx context.Context) (io.ReadCloser, error) {
	content, _, err := s.open(ctx, contentLayer) // Don't verify the layer: the listing has a checksum for each file.
	return &seedDownload{ReadCloser: content, source: s}, err
}

func (s seedSource) open(ctx context.Context, layer int) (io.ReadCloser, api.Blob, error) {
	digest := s.volume.Seed.Digest
	manifest, err := s.images.Manifest(ctx, digest)
	if err == nil && len(manifest.Layers) != 2 {
		err = fmt.Errorf("image %s is not a seed", api.ShortDigest(digest))
	}
	if err != nil {
		return nil, api.Blob{}, err
	}
	content, err := s.images.OpenBlob(ctx, digest, manifest.Layers[layer].Digest)
	return content, manifest.Layers[layer], err
}

func (s seedSource) Secret(ctx context.Context, name string) (_ []byte, err error) {
	var files []api.SecretFile
	if s.start.Inputs != nil {
		files, err = s.start.Inputs.SecretFiles(ctx, s.start)
		if err != nil {
			return nil, err
		}
	}
	i := slices.IndexFunc(files, func(f api.SecretFile) bool { return f.Name == s.volume.SecretPrefix()+"/"+name })
	if i < 0 {
		return nil, fmt.Errorf("the job lacks the secret file %.80q", name)
	}
	return files[i].Content()
}

// seedDownload reports its progress, so that a deployment waits for it.
type seedDownload struct {
	io.ReadCloser
	source seedSource
	bytes  int64
}

func (d *seedDownload) Read(p []byte) (int, error) {
	const step = 4 << 20
	n, err := d.ReadCloser.Read(p)
	before := d.bytes / step
	d.bytes += int64(n)
	if d.bytes/step > before {
		d.source.start.Progress(fmt.Sprintf("copying files to volume %s: %s", d.source.volume.Name,
			api.FormatBytes(d.bytes)))
	}
	return n, err
}

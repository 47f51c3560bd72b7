package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"cube/api"
	"cube/client/driver"
	"cube/client/launch"
	"cube/client/volume"
	"cube/internal/lib/model"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/seed"
)

// ApplySeeds brings the task's volumes up to date with their seeds.
func (s *Service) ApplySeeds(ctx context.Context, r *launch.Request, t *api.Task, images driver.ImageSource) error {
	for _, request := range api.VolumeClaims(t.Volumes) {
		n := s.cfg.Node.Describe()
		v := n.Volume(request.Source)
		if request.SeedDigest() == "" || s.cfg.Seeder == nil || v == nil {
			continue
		}
		if v.Made == nil || v.ReadOnly || n.LacksVolume(r.Job, &request) != "" {
			return fmt.Errorf("volume %s can't take a seed on node %s: see 'cube volume status %[1]s'", v.Name, n.Name)
		}
		err := s.cfg.Seeder.Apply(ctx, v, r.Job, request.Seed.Digest, seedSource{r, request, images})
		if err == nil {
			continue
		}
		err = fmt.Errorf("cannot copy %s to volume %s: %w", request.Seed.Source, v.Name, err)
		if errors.Is(err, volume.ErrSeedRefused) {
			return launch.PermanentFailure(err)
		}
		return err
	}
	return nil
}

// checkSeed performs model.VolumeCheckSeed.
func (s *Service) checkSeed(ctx context.Context, change model.VolumeChange) (*model.VolumeDone, error) {
	v := s.cfg.Node.Describe().Volume(change.Name)
	if v == nil || v.Made == nil || s.cfg.Seeder == nil {
		return nil, api.Errorf(api.CodeNotFound, "volume %.80s is not available", change.Name)
	}
	answer, err := s.cfg.Seeder.Check(ctx, v, change.Seed)
	if err != nil {
		return nil, api.Errorf(api.CodeConflict, "%w", err)
	}
	return &model.VolumeDone{Seed: answer}, nil
}

// forgetSeeds drops what the node knows about the seeds of volumes that are gone.
func (s *Service) forgetSeeds() {
	if s.cfg.Seeder != nil {
		s.cfg.Seeder.Forget(s.cfg.Volumes.Knows)
	}
}

// seedSource gets the seeds of a starting instance from the servers. It implements volume.SeedSource.
type seedSource struct {
	start  *launch.Request
	volume api.VolumeRequest
	images driver.ImageSource
}

func (s seedSource) Listing(ctx context.Context, digest string) ([]byte, error) {
	content, layer, err := s.open(ctx, digest, 0)
	if api.CodeOf(err) == api.CodeForbidden { // No version of the job has this seed.
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer content.Close()
	return io.ReadAll(io.LimitReader(ociarchive.Verify(content, layer), seed.MaxListingBytes+1))
}

func (s seedSource) Content(ctx context.Context, digest string) (io.ReadCloser, error) {
	content, _, err := s.open(ctx, digest, 1) // The listing has a checksum for each file.
	return &seedDownload{ReadCloser: content, source: s}, err
}

func (s seedSource) open(ctx context.Context, digest string, layer int) (io.ReadCloser, api.Blob, error) {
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
		if files, err = s.start.Inputs.SecretFiles(ctx, s.start); err != nil {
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
	if d.bytes += int64(n); d.bytes/step > before {
		d.source.start.Progress(fmt.Sprintf("copying files to volume %s: %s", d.source.volume.Name,
			api.FormatBytes(d.bytes)))
	}
	return n, err
}

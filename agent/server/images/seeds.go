package images

import (
	"context"
	"fmt"
	"io"
	"slices"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/seed"
	"cube/internal/lib/share"
)

// pinSeeds sets the digests of a task's seeds.
func (p pinner) pinSeeds(j *api.Job, t *api.Task) (err error) {
	for i := range t.Volumes {
		r := &t.Volumes[i]
		if r.Seed == nil {
			continue
		}
		r.Seed, err = p.pinnedSeed(j, r)
		if err != nil {
			path := []string{fmt.Sprintf("task %q", t.Name), fmt.Sprintf("volume %q", r.Name), "seed"}
			return view.ErrorInFile(api.CodeInvalid, j, &api.FieldError{Path: path, Err: err})
		}
	}
	return nil
}

// pinnedSeed follows the rule of resultOf: without an upload, an unchanged seed keeps its current content.
func (p pinner) pinnedSeed(j *api.Job, r *api.VolumeRequest) (*api.Seed, error) {
	i := slices.IndexFunc(p.built, func(b api.BuiltImage) bool {
		return b.Job == j.Name && b.Seed == r.AsDeclared()
	})
	s := p.snapshot.Job(j.Name).SeedOf(r.Source)
	if i >= 0 {
		changedMeanwhile := s.Digest != p.built[i].Base && s.Digest != p.built[i].Digest
		if p.purpose == ForSubmit && changedMeanwhile {
			return nil, fmt.Errorf("somebody else has just deployed %.80q: run the command again", s.Source)
		}
		s = api.Seed{Source: r.Seed.Source, File: p.built[i].File, Digest: p.built[i].Digest, Use: p.built[i].Use}
	}
	switch {
	case s.Source != r.Seed.Source && p.purpose.allowsUnbuilt():
		return r.Seed, nil
	case s.Source != r.Seed.Source:
		return nil, fmt.Errorf("%.80q is a local path: run 'cube task run' on the computer that has it", r.Seed.Source)
	case s.Digest != "" && p.purpose == ForSubmit && seedImage(p.snapshot, j.RootNamespace(), s.Digest) == nil:
		return nil, fmt.Errorf("%.80q has not been uploaded: run 'cube task run' on the computer that has it", s.Source)
	}
	return &s, s.Check()
}

// seedImage returns nil unless the image exists, and has the form of a seed.
func seedImage(snapshot *fsm.Snapshot, namespace api.Root, digest string) *api.Image {
	image := snapshot.Image(fsm.ImageKey{Namespace: namespace, Digest: digest})
	if image == nil || image.Architecture != api.ArtifactArchitecture {
		return nil
	}
	if len(image.Layers) != 2 || image.Layers[0].Size > seed.MaxListingBytes {
		return nil
	}
	return image
}

// SeedListing returns the encoded seed.Listing of a seed, or nil if the store doesn't have that seed.
func (s *Service) SeedListing(ctx context.Context, namespace api.Root, digest string) ([]byte, error) {
	image := seedImage(s.replica.Snapshot(), namespace, digest)
	if image == nil {
		return nil, nil
	}
	const copies = 4 // the text, its entries, and the response in base64
	if err := share.Charge(ctx, copies*image.Layers[0].Size); err != nil {
		return nil, err
	}
	content, err := s.OpenLayer(ctx, Layer{string(namespace), image.Layers[0]})
	if api.CodeOf(err) == api.CodeNotFound {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer content.Close()
	return io.ReadAll(content)
}

package images

import (
	"context"
	"io"

	"cube/agent/server/images/imagestore"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/rpc"
)

// Layer is a blob of a namespace. An image's configuration counts as a layer.
type Layer struct {
	Namespace string
	api.Blob
}

// UsedLayer is a layer and one of the jobs that need it.
type UsedLayer struct {
	Layer
	Job string
}

// UsedLayers returns the layers of each job's current version, and of the older versions that still have instances.
// Each layer appears once.
func UsedLayers(s *fsm.Snapshot) (layers []UsedLayer) {
	seen := map[Layer]bool{}
	add := func(job *api.Job, digest string) {
		image := s.Image(fsm.ImageKey{Namespace: job.RootNamespace(), Digest: digest})
		if image == nil {
			return
		}
		for _, b := range image.Blobs() {
			if l := (Layer{image.Namespace, b}); !seen[l] {
				seen[l] = true
				layers = append(layers, UsedLayer{l, job.Name})
			}
		}
	}
	for job := range s.Jobs() {
		for _, version := range usedVersions(s, job) {
			for _, t := range version.Tasks {
				for _, digest := range t.ImageDigests() {
					add(job, digest)
				}
			}
		}
	}
	return layers
}

func usedVersions(s *fsm.Snapshot, current *api.Job) []*api.Job {
	versions := []*api.Job{current}
	seen := map[uint64]bool{current.Version: true}
	for row := range s.JobRows(current.Name) {
		if !row.Live() || seen[row.Version] {
			continue
		}
		seen[row.Version] = true
		if v := s.JobVersion(row.Job, row.Version); v != nil {
			versions = append(versions, v)
		}
	}
	return versions
}

// LayerSource finds a layer that no server has. It calls save with each copy until a call succeeds. The error has
// CodeNotFound if there is no intact copy.
type LayerSource func(ctx context.Context, l Layer, save func(io.Reader) error) error

// FallBackTo sets the source of layers that no server has. Nodes see its errors. It must be called before the service
// is used.
func (s *Service) FallBackTo(source LayerSource) { s.fallback = source }

// OpenLayer streams a layer, which it first fetches if this server lacks it. A corrupt layer ends with an error in
// place of its last bytes.
func (s *Service) OpenLayer(ctx context.Context, l Layer) (io.ReadCloser, error) {
	key := imagestore.Key{Namespace: l.Namespace, Digest: l.Digest}
	s.blobs.DiscardWrongSize(l.Namespace, l.Blob)
	// Only opening the file reveals that it is gone.
	if content, err := s.blobs.OpenBlob(key); api.CodeOf(err) != api.CodeNotFound {
		return content, err
	}
	if err := s.ensureBlob(ctx, l.Namespace, l.Blob); err != nil {
		return nil, err
	}
	return s.blobs.OpenBlob(key)
}

// ImportLayer makes sure that this server has a layer, and keeps it for an hour even if no image uses it.
func (s *Service) ImportLayer(ctx context.Context, l Layer, source LayerSource) error {
	if _, err := s.leaseBlobs(ctx, rpc.BlobSet{Namespace: l.Namespace, Blobs: []api.Blob{l.Blob}}); err != nil {
		return err
	}
	return s.fetchBlob(ctx, l.Namespace, l.Blob, source)
}

// CopyLayer adds a layer to another namespace on this server, in place of an upload.
func (s *Service) CopyLayer(ctx context.Context, l Layer, to string) error {
	content, err := s.OpenLayer(ctx, l)
	if err != nil {
		return err
	}
	defer content.Close()
	return s.saveBlob(to, l.Blob, content)
}

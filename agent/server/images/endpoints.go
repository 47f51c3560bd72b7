package images

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/agent/server/images/imagestore"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/ociarchive"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// ListImages implements api.Images.
func (s *Service) ListImages(ctx context.Context, q api.Query) ([]*api.ImageView, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.ImageView]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableImages}, fsm.WatchKey{Table: fsm.TableJobs}),
		Get: func(snapshot *fsm.Snapshot) (views []*api.ImageView, _ error) {
			users := snapshot.ImageUsers()
			for i := range snapshot.Images() {
				if !strings.HasPrefix(i.Name, q.Prefix) || !api.PermissionsFrom(ctx).Allows(api.CapRead, i.Namespace) {
					continue
				}
				v := &api.ImageView{Image: *i, Incomplete: !s.blobs.Has(blobsOf(i))}
				for _, j := range users[fsm.KeyOf(i)] {
					v.UsedBy = append(v.UsedBy, cmp.Or(j.Parent, j.Name))
				}
				slices.Sort(v.UsedBy)
				v.UsedBy = slices.Compact(v.UsedBy)
				views = append(views, v)
			}
			slices.SortStableFunc(views, func(a, b *api.ImageView) int {
				return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), b.PushedAt.Compare(a.PushedAt))
			})
			return views, nil
		},
	})
}

func blobsOf(i *api.Image) rpc.BlobSet { return rpc.BlobSet{Namespace: i.Namespace, Blobs: i.Blobs()} }

// checkImageWrite verifies that the caller may change a namespace's images and that this server is the leader.
func (s *Service) checkImageWrite(ctx context.Context, namespace string, w api.WriteMeta) error {
	if err := api.CheckRootNamespace(namespace); err != nil {
		return err
	}
	if err := api.PermissionsFrom(ctx).Require(api.CapRun, namespace); err != nil {
		return err
	}
	return s.replica.CheckWrite(w)
}

// BeginImagePush implements api.Images.
func (s *Service) BeginImagePush(ctx context.Context, p api.ImagePush) ([]api.BlobUpload, error) {
	if err := s.checkImageWrite(ctx, p.Namespace, api.WriteMeta{}); err != nil {
		return nil, err
	}
	if err := p.Check(); err != nil {
		return nil, err
	}
	set := rpc.BlobSet{Namespace: p.Namespace, Blobs: p.Blobs()}
	missing, err := s.leaseUpload(ctx, set)
	if api.CodeOf(err) == api.CodeTooLarge {
		err = s.makeRoom(ctx, set, s.blobs.FitsShareAfter)
		if err == nil {
			missing, err = s.leaseUpload(ctx, set)
		}
	}
	s.recordRefusal(p, err)
	return missing, s.withAdvice(ctx, err, p.Namespace)
}

// leaseUpload is like leaseBlobs, but keeps the namespace within its share.
func (s *Service) leaseUpload(ctx context.Context, set rpc.BlobSet) ([]api.BlobUpload, error) {
	missing, err := s.leaseBlobs(ctx, set)
	if err == nil && s.blobs.CheckShare(set.Namespace, missing) != nil {
		_ = s.sweepBlobs(ctx) // If this frees nothing, the next check says so.
		err = s.blobs.CheckShare(set.Namespace, missing)
	}
	return missing, err
}

// UploadBlob implements api.Images.
func (s *Service) UploadBlob(ctx context.Context, namespace string, at api.BlobUpload,
	chunk io.Reader) (*api.BlobUpload, error) {
	if err := s.checkImageWrite(ctx, namespace, api.WriteMeta{}); err != nil {
		return nil, err
	}
	if err := at.Check(); err != nil {
		return nil, err
	}
	end, err := s.transfers.Begin(ctx, "namespace/"+namespace)
	if err != nil {
		return nil, err
	}
	defer end()
	at.Offset, err = s.blobs.Upload(namespace, at, chunk)
	if err != nil {
		return nil, s.withAdvice(ctx, err, namespace)
	}
	return &at, nil
}

// CommitImage implements api.Images.
func (s *Service) CommitImage(ctx context.Context, p api.ImagePush, w api.WriteMeta) (*api.Image, error) {
	if err := s.checkImageWrite(ctx, p.Namespace, w); err != nil {
		return nil, err
	}
	if err := p.Check(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, imagestore.MaxCommitTime)
	defer cancel()
	image, err := s.commit(ctx, p, w)
	if api.CodeOf(err) == api.CodeTooLarge && errors.As(err, new(replicationError)) {
		set := rpc.BlobSet{Namespace: p.Namespace, Blobs: p.Blobs()}
		err = s.makeRoom(ctx, set, func(e rpc.Eviction) bool { return s.fitsOnMajority(ctx, e) })
		if err == nil {
			image, err = s.commit(ctx, p, w)
		}
	}
	s.recordRefusal(p, err)
	return image, err
}

// replicationError means that too few servers have stored an image.
type replicationError struct{ error }

func (e replicationError) Unwrap() error { return e.error }

func (s *Service) commit(ctx context.Context, p api.ImagePush, w api.WriteMeta) (*api.Image, error) {
	since := s.replica.Snapshot().Index() // must be read before any lease is taken; see fsm.PutImage
	set := rpc.BlobSet{Namespace: p.Namespace, Blobs: p.Blobs()}
	if missing, err := s.blobs.Lease(set); err != nil || len(missing) > 0 {
		return nil, api.Errorf(api.CodeConflict, "some of the image's layers have not been uploaded: push again")
	}
	config, err := s.checkImageConfig(p)
	if err != nil {
		return nil, err
	}
	if err := s.replicateToMajority(ctx, set); err != nil {
		return nil, replicationError{err}
	}
	ref := api.ImageRef{Name: p.Name, Tag: p.Tag}
	w = auditlog.About(w, ref.String(), auditlog.Fields("namespace", p.Namespace, "digest", p.Digest()))
	put := &fsm.PutImage{ImagePush: p, Architecture: config.Architecture, Since: since,
		ImageFacts: *api.FactsOfImage(config.Config.Volumes, config.Config.ExposedPorts, config.Config.Env)}
	if _, err := s.replica.Apply(put, replica.WithoutRequestID(w)); err != nil {
		return nil, err
	}
	key := fsm.ImageKey{Namespace: api.RootNamespace(p.Namespace), Digest: p.Digest()}
	if i := s.replica.Snapshot().Image(key); i != nil {
		return i, nil
	}
	return nil, api.Errorf(api.CodeConflict, "the image was deleted immediately after it was pushed")
}

// DeleteImage implements api.Images.
func (s *Service) DeleteImage(ctx context.Context, r api.ImageRemoval, w api.WriteMeta) error {
	if err := s.checkImageWrite(ctx, r.Namespace, w); err != nil {
		return err
	}
	const maxName = 512
	if r.Image == "" || len(r.Image) > maxName {
		return api.Errorf(api.CodeInvalid, "invalid image %.80q: use a name and a tag, or a digest", r.Image)
	}
	// Release the leases from a recent push while the image is still in the state. Otherwise, its blobs would stay
	// until the leases expire.
	if err := s.sweepBlobs(ctx); err != nil {
		return err
	}
	w = auditlog.About(w, r.Image, auditlog.Fields("namespace", r.Namespace))
	_, err := s.replica.Apply(&fsm.DeleteImage{ImageRemoval: r}, replica.UserOrigin(w))
	return err
}

// checkImageConfig verifies that the manifest lists exactly the layers in the image's configuration, and returns the
// configuration. Nodes reuse the layers that their container engine already has. Without this check, an image
// could include another namespace's layer just by naming its digest.
func (s *Service) checkImageConfig(p api.ImagePush) (*ociarchive.Config, error) {
	file, err := s.blobs.OpenBlob(imagestore.Key{Namespace: p.Namespace, Digest: p.Digest()})
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(file)
	if err != nil {
		return nil, err
	}
	config, err := ociarchive.ParseConfig(text)
	if err != nil {
		return nil, err
	}
	if !slices.EqualFunc(p.Layers, config.RootFS.Layers, func(b api.Blob, d string) bool { return b.Digest == d }) {
		return nil, api.Errorf(api.CodeInvalid, "the list of layers does not match the image's configuration")
	}
	return config, nil
}

// recordRefusal reports a push that found no room as a problem of the cluster. Otherwise, the error might only appear
// in a pipeline's log.
func (s *Service) recordRefusal(p api.ImagePush, refusal error) {
	if api.CodeOf(refusal) != api.CodeTooLarge {
		return
	}
	known := func(u model.RefusedUpload) bool { // Retries must not fill the log.
		return u.Namespace == p.Namespace && s.replica.Time().Sub(u.At) < time.Minute
	}
	if slices.ContainsFunc(s.replica.Snapshot().RefusedUploads(s.replica.Time()), known) {
		return
	}
	note := &fsm.RecordRefusedUpload{Namespace: p.Namespace, Name: p.Name}
	if _, err := s.replica.Apply(note, replica.LoopOrigin("images")); err != nil {
		s.logger.Warn("failed to record a refused upload", "error", err)
	}
}

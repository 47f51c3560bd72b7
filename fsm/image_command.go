package fsm

import (
	"slices"

	"cube/api"
)

// These limits keep the image table small enough to scan.
const (
	maxNamespaceImages = 5000
	maxImageTags       = 100
)

// PutImage inserts or updates a validated image. If the tag already points to another image, it is reassigned.
type PutImage struct {
	api.ImagePush
	Architecture string
	// Since is the log index at which the leader started verifying that the blobs exist. If an image was deleted after
	// that, servers may have removed blobs that it shared with this image, so the command fails with CodeBusy.
	Since uint64
}

// DeleteImage removes a tag or an image. See api.Images.
type DeleteImage struct{ api.ImageRemoval }

// ExpireImages deletes all images that are expired when the command is applied. See Snapshot.ExpiredImages.
type ExpireImages struct{}

func (b *PutImage) apply(s *state, who string) Result {
	if s.deleted[TableImages] > b.Since {
		return refused(s.index, api.Errorf(api.CodeBusy,
			"another image was deleted during the push, so the image was not saved: try again"))
	}
	row := &api.Image{Namespace: b.Namespace, Name: b.Name, Architecture: b.Architecture,
		ImageManifest: b.ImageManifest, PushedAt: s.time(), PushedBy: who}
	if old := s.Image(KeyOf(row)); old != nil {
		row.Tags = old.Tags
	} else if len(s.imagesIn(b.Namespace)) >= maxNamespaceImages {
		return refused(s.index, api.Errorf(api.CodeTooLarge,
			"namespace %s has reached the limit of %d images. Run 'cube image delete' to remove unused images",
			b.Namespace, maxNamespaceImages))
	}
	ref := api.ImageRef{Name: b.Name, Tag: b.Tag}
	if tag := ref.NameAndTag(); b.Tag != "" && !slices.Contains(row.Tags, tag) {
		if len(row.Tags) >= maxImageTags {
			return refused(s.index, api.Errorf(api.CodeTooLarge,
				"the image has reached the limit of %d tags. Run 'cube image delete' to remove a tag", maxImageTags))
		}
		if previous := s.ResolveImage(b.Namespace, ref); previous != nil {
			s.untagImage(previous, tag)
		}
		row.Tags = slices.Concat(row.Tags, []string{tag})
		slices.Sort(row.Tags)
	}
	s.images.Set(row)
	s.touch(WatchKey{Table: TableImages})
	return s.done()
}

func (b *DeleteImage) apply(s *state, _ string) Result {
	image, tag, err := s.findImage(b.ImageRemoval)
	if err != nil {
		return refused(s.index, err)
	}
	if tag != "" && len(image.Tags) > 1 {
		s.untagImage(image, tag)
		return s.done()
	}
	if users := s.ImageUsers()[KeyOf(image)]; len(users) > 0 {
		return refused(s.index, api.Errorf(api.CodeConflict,
			"the image is in use by version %d of job %q. Purge the job, or wait until that version is no longer "+
				"in its history",
			users[0].Version, users[0].Name))
	}
	s.dropImage(image)
	return s.done()
}

func (*ExpireImages) apply(s *state, _ string) Result {
	for _, i := range s.ExpiredImages(s.time()) {
		s.dropImage(i)
	}
	return s.done()
}

func (s *state) untagImage(i *api.Image, tag string) {
	row := *i
	row.Tags = slices.DeleteFunc(slices.Clone(i.Tags), func(t string) bool { return t == tag })
	s.images.Set(&row)
	s.touch(WatchKey{Table: TableImages})
}

func (s *state) dropImage(i *api.Image) {
	s.images.Delete(i)
	s.deleted[TableImages] = s.index
	s.touch(WatchKey{Table: TableImages})
}

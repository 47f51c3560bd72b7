package fsm

import (
	"slices"
	"time"

	"cube/api"
)

// These limits keep the image table small enough to scan.
const (
	maxNamespaceImages = 5000
	maxImageTags       = 100
)

// untaggedImageGrace is how long an unused image without a tag is kept after its push. It covers the time between
// pushing a built image and submitting its job.
const untaggedImageGrace = time.Hour

// PutImage adds a validated image, or updates the row if the image exists. If another image has the tag, the tag moves.
type PutImage struct {
	api.ImagePush
	Architecture string
	// Since is the index at which the leader began to check that the blobs are present. If an image was deleted after
	// that, servers may have removed blobs that both images share, so the command fails with CodeBusy.
	Since uint64
}

// DeleteImage removes a tag or an image. See api.Images.
type DeleteImage struct{ api.ImageRemoval }

// ExpireImages deletes the images that Snapshot.ExpiredImages returns at the time of the command.
type ExpireImages struct{}

func (*PutImage) kind() Kind     { return kindPutImage }
func (*DeleteImage) kind() Kind  { return kindDeleteImage }
func (*ExpireImages) kind() Kind { return kindExpireImages }

func (s *state) putImage(b *PutImage, who string) Result {
	if s.deleted[TableImages] > b.Since {
		return refused(s.index, api.Errorf(api.CodeBusy,
			"another image was deleted during the push: nothing was written, try again"))
	}
	row := &api.Image{Namespace: b.Namespace, Name: b.Name, Architecture: b.Architecture,
		ImageManifest: b.ImageManifest, PushedAt: s.time(), PushedBy: who}
	if old := s.Image(KeyOf(row)); old != nil {
		row.Tags = old.Tags
	} else if len(s.imagesIn(b.Namespace)) >= maxNamespaceImages {
		return refused(s.index, api.Errorf(api.CodeTooLarge,
			"namespace %s already has %d images: delete some with 'cube image delete'", b.Namespace,
			maxNamespaceImages))
	}
	ref := api.ImageRef{Name: b.Name, Tag: b.Tag}
	if tag := ref.NameAndTag(); b.Tag != "" && !slices.Contains(row.Tags, tag) {
		if len(row.Tags) >= maxImageTags {
			return refused(s.index, api.Errorf(api.CodeTooLarge,
				"the image already has %d tags: delete some with 'cube image delete'", maxImageTags))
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

func (s *state) deleteImage(b *DeleteImage) Result {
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
			"version %d of job %q uses the image: purge the job, or wait until newer versions have replaced that one",
			users[0].Version, users[0].Name))
	}
	s.dropImage(image)
	return s.done()
}

func (s *state) expireImages() Result {
	for _, i := range s.ExpiredImages(s.time()) {
		s.dropImage(i)
	}
	return s.done()
}

// ExpiredImages returns the images that have no tag, are not used by any retained job version, and were not pushed
// recently.
func (t *tables) ExpiredImages(now time.Time) []*api.Image {
	expired := slices.DeleteFunc(t.images.Items(), func(i *api.Image) bool {
		return len(i.Tags) > 0 || now.Sub(i.PushedAt) < untaggedImageGrace
	})
	if len(expired) == 0 {
		return nil
	}
	users := t.ImageUsers()
	return slices.DeleteFunc(expired, func(i *api.Image) bool { return len(users[KeyOf(i)]) > 0 })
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

package fsm

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/fsm/rowtree"
)

// ImageKey identifies a row in the image table. The table only holds metadata. The blobs are stored on the servers'
// disks.
type ImageKey struct {
	Namespace api.Root
	Digest    string
}

// KeyOf returns an image's key.
func KeyOf(i *api.Image) ImageKey { return ImageKey{api.RootNamespace(i.Namespace), i.Digest()} }

func (k ImageKey) row() *api.Image {
	return &api.Image{Namespace: string(k.Namespace),
		ImageManifest: api.ImageManifest{Config: api.Blob{Digest: k.Digest}}}
}

func newImages() rowtree.Dense[*api.Image] {
	return rowtree.NewDense(func(a, b *api.Image) bool {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Digest(), b.Digest())) < 0
	})
}

// Image returns the image with the given key, or nil if there is none.
func (t *tables) Image(k ImageKey) *api.Image {
	i, _ := t.images.Get(k.row())
	return i
}

// Images yields all images, ordered by namespace and digest.
func (s *Snapshot) Images() iter.Seq[*api.Image] { return s.images.Scan }

func (t *tables) imagesIn(namespace string) (images []*api.Image) {
	t.images.Ascend(ImageKey{Namespace: api.RootNamespace(namespace)}.row(), func(i *api.Image) bool {
		if i.Namespace == namespace {
			images = append(images, i)
		}
		return i.Namespace == namespace
	})
	return images
}

// ResolveImage resolves an image reference within a namespace. It returns nil if there is no match.
func (t *tables) ResolveImage(namespace api.Root, r api.ImageRef) *api.Image {
	if r.Digest != "" {
		return t.Image(ImageKey{namespace, r.Digest})
	}
	tag := r.NameAndTag()
	for _, i := range t.imagesIn(string(namespace)) {
		if slices.Contains(i.Tags, tag) {
			return i
		}
	}
	return nil
}

// findImage looks up a tag or a digest prefix. The returned tag is "" if the image was found by its digest.
func (t *tables) findImage(r api.ImageRemoval) (image *api.Image, tag string, err error) {
	if ref, err := api.ParseImageRef(r.Image); err == nil {
		i := t.ResolveImage(api.RootNamespace(r.Namespace), ref)
		if i != nil && ref.Digest == "" {
			return i, ref.NameAndTag(), nil
		}
		if i != nil {
			return i, "", nil
		}
	}
	const minPrefix = len("sha256:") + 4 // a shorter prefix could be a mistyped image name
	prefix := "sha256:" + strings.TrimPrefix(r.Image, "sha256:")
	found := slices.DeleteFunc(t.imagesIn(r.Namespace), func(i *api.Image) bool {
		return len(prefix) < minPrefix || !strings.HasPrefix(i.Digest(), prefix)
	})
	switch len(found) {
	case 0:
		return nil, "", api.Errorf(api.CodeNotFound, "image %.80q not found in namespace %s", r.Image, r.Namespace)
	case 1:
		return found[0], "", nil
	}
	return nil, "", api.Errorf(api.CodeAmbiguous, "%.80q matches %d images: use a longer prefix", r.Image, len(found))
}

func imagesOf(j *api.Job) (keys []ImageKey) {
	for _, t := range j.Tasks {
		for _, digest := range t.ImageDigests() {
			keys = append(keys, ImageKey{j.RootNamespace(), digest})
		}
	}
	return keys
}

// checkImages rejects a job if one of its images was deleted after the server pinned the digest.
func (t *tables) checkImages(j *api.Job) error {
	for _, key := range imagesOf(j) {
		if t.Image(key) == nil {
			return api.Errorf(api.CodeConflict, "job %q uses image %s, which no longer exists: push the image again",
				j.Name, api.ShortDigest(key.Digest))
		}
	}
	return nil
}

func (t *tables) persistImages(k *snapshotWriter) {
	t.images.Scan(func(i *api.Image) bool {
		k.json(i)
		return k.row()
	})
}

func (s *state) restoreImage(r *reader) {
	i := &api.Image{}
	r.json(i)
	if r.Err != nil {
		return
	}
	_, twice := s.images.Set(i)
	if twice || api.CheckNamespace(i.Namespace) != nil || i.Check() != nil {
		r.Fail("image %.80q is invalid", i.Digest())
	}
}

// These limits keep the image table small enough to scan.
const (
	maxNamespaceImages = 5000
	maxImageTags       = 100
)

// PutImage inserts or updates a validated image. If the tag already points to another image, it is reassigned.
type PutImage struct {
	api.ImagePush
	Architecture string
	api.ImageFacts
	// Since is the log index at which the leader started verifying that the blobs exist. If an image was deleted after
	// that, servers may have removed blobs that it shared with this image, so the command fails with CodeBusy.
	Since uint64
}

// DeleteImage removes a tag or an image. See api.Images.
type DeleteImage struct{ api.ImageRemoval }

// ExpireImages deletes all images that are expired when the command is applied. See Snapshot.ExpiredImages.
type ExpireImages struct {
	// Evict lists further images to delete, as far as they are still among Snapshot.SpareImages.
	Evict []ImageKey `json:",omitempty"`
}

func (b *PutImage) apply(s *state, who string) Result {
	if s.deleted[TableImages] > b.Since {
		return refused(s.index, api.Errorf(api.CodeBusy,
			"another image was deleted during the push, so the image was not saved: try again"))
	}
	row := &api.Image{Namespace: b.Namespace, Name: b.Name, Architecture: b.Architecture, ImageFacts: b.ImageFacts,
		ImageManifest: b.ImageManifest, PushedAt: s.time(), PushedBy: who}
	if old := s.Image(KeyOf(row)); old != nil {
		row.Tags = old.Tags
	} else if len(s.imagesIn(b.Namespace)) >= maxNamespaceImages {
		return refused(s.index, api.Errorf(api.CodeTooLarge,
			"namespace %s has reached the limit of %d images. Run 'cube image delete' to remove unused images",
			b.Namespace, maxNamespaceImages))
	}
	more := imageBytes(row) + int64(len(b.Name)+len(b.Tag)) - imageBytes(s.Image(KeyOf(row)))
	if err := s.checkStored(api.RootNamespace(b.Namespace), more); err != nil {
		return refused(s.index, err)
	}
	ref := api.ImageRef{Name: b.Name, Tag: b.Tag}
	if tag := ref.NameAndTag(); b.Tag != "" && !slices.Contains(row.Tags, tag) {
		if len(row.Tags) >= maxImageTags {
			return refused(s.index, api.Errorf(api.CodeTooLarge,
				"the image has reached the limit of %d tags. Run 'cube image delete' to remove a tag", maxImageTags))
		}
		if previous := s.ResolveImage(api.RootNamespace(b.Namespace), ref); previous != nil {
			s.untagImage(previous, tag)
		}
		row.Tags = slices.Concat(row.Tags, []string{tag})
		slices.Sort(row.Tags)
	}
	s.putImage(row)
	s.forgetRefusedUpload(b.Namespace, b.Name)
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
			"the image is in use by version %d of job %q. Purge the job, or wait until that version is no longer in its history",
			users[0].Version, users[0].Name))
	}
	s.dropImage(image)
	s.forgetRefusedUpload(b.Namespace, "")
	return s.done()
}

func (b *ExpireImages) apply(s *state, _ string) Result {
	for _, i := range s.SpareImages(s.time()) {
		if slices.Contains(b.Evict, KeyOf(i)) {
			s.dropImage(i)
		}
	}
	for _, i := range s.ExpiredImages(s.time()) {
		s.dropImage(i)
	}
	return s.done()
}

func (s *state) untagImage(i *api.Image, tag string) {
	row := *i
	row.Tags = slices.DeleteFunc(slices.Clone(i.Tags), func(t string) bool { return t == tag })
	s.putImage(&row)
}

func (s *state) putImage(i *api.Image) {
	old, _ := s.images.Set(i)
	s.stored.add(api.RootNamespace(i.Namespace), imageBytes(i)-imageBytes(old))
	s.touch(WatchKey{Table: TableImages})
}

func (s *state) dropImage(i *api.Image) {
	s.images.Delete(i)
	s.stored.add(api.RootNamespace(i.Namespace), -imageBytes(i))
	s.deleted[TableImages] = s.index
	s.touch(WatchKey{Table: TableImages})
}

// untaggedImageGrace is how long an unused, untagged image is kept after it is pushed. It covers the time between
// pushing a built image and submitting its job.
const untaggedImageGrace = time.Hour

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

// ImageUsers returns the newest retained version of each job that uses an image, sorted by job name. Stopped jobs are
// included because they can be reverted. ImageUsers scans all job versions.
func (t *tables) ImageUsers() map[ImageKey][]*api.Job {
	users := map[ImageKey][]*api.Job{}
	for _, j := range t.jobs.all() {
		for _, v := range j.versions {
			for _, key := range imagesOf(v.job) {
				if jobs := users[key]; len(jobs) == 0 || jobs[len(jobs)-1].Name != j.name {
					users[key] = append(jobs, v.job)
				}
			}
		}
	}
	return users
}

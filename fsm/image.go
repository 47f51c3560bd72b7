package fsm

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/tidwall/btree"

	"cube/api"
)

// ImageKey identifies a row in the image table. The table only holds metadata. The blobs are stored on the servers'
// disks.
type ImageKey struct{ Namespace, Digest string }

// KeyOf returns an image's key.
func KeyOf(i *api.Image) ImageKey { return ImageKey{i.Namespace, i.Digest()} }

func (k ImageKey) row() *api.Image {
	return &api.Image{Namespace: k.Namespace, ImageManifest: api.ImageManifest{Config: api.Blob{Digest: k.Digest}}}
}

func newImages() *btree.BTreeG[*api.Image] {
	return newTree(func(a, b *api.Image) bool {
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
	t.images.Ascend(ImageKey{Namespace: namespace}.row(), func(i *api.Image) bool {
		if i.Namespace == namespace {
			images = append(images, i)
		}
		return i.Namespace == namespace
	})
	return images
}

// ResolveImage resolves an image reference within a namespace. It returns nil if there is no match.
func (t *tables) ResolveImage(namespace string, r api.ImageRef) *api.Image {
	if r.Digest != "" {
		return t.Image(ImageKey{namespace, r.Digest})
	}
	tag := r.NameAndTag()
	for _, i := range t.imagesIn(namespace) {
		if slices.Contains(i.Tags, tag) {
			return i
		}
	}
	return nil
}

// findImage looks up a tag or a digest prefix. The returned tag is "" if the image was found by its digest.
func (t *tables) findImage(r api.ImageRemoval) (image *api.Image, tag string, err error) {
	if ref, err := api.ParseImageRef(r.Image); err == nil {
		if i := t.ResolveImage(r.Namespace, ref); i != nil && ref.Digest == "" {
			return i, ref.NameAndTag(), nil
		} else if i != nil {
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
			keys = append(keys, ImageKey{j.Namespace(), digest})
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
	if r.json(i); r.Err != nil {
		return
	}
	if _, twice := s.images.Set(i); twice || api.CheckNamespace(i.Namespace) != nil || i.Check() != nil {
		r.Fail("image %.80q is invalid", i.Digest())
	}
}

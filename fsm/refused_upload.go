package fsm

import (
	"slices"
	"time"

	"cube/internal/model"
)

const (
	// refusedUploadMemory is how long a refused upload counts as a problem if nobody tries again.
	refusedUploadMemory = 24 * time.Hour
	maxRefusedUploads   = 100
)

// RecordRefusedUpload notes that the image store had no room for an image or an artifact. Each namespace has at most
// one note, which ends when it stores an upload with that name, or deletes an image.
type RecordRefusedUpload struct{ Namespace, Name string }

func (b *RecordRefusedUpload) apply(s *state, _ string) Result {
	refused := model.RefusedUpload{Namespace: b.Namespace, Name: b.Name, At: s.time()}
	all := s.RefusedUploads(s.time())
	s.refusedUploads = all[max(0, len(all)-maxRefusedUploads+1):]
	s.forgetRefusedUpload(b.Namespace, "")
	s.refusedUploads = append(s.refusedUploads, refused)
	return s.done()
}

// forgetRefusedUpload deletes a namespace's note if it has the given name. An empty name matches any. It builds a new
// list, because snapshots share the old one.
func (s *state) forgetRefusedUpload(namespace, name string) {
	var kept []model.RefusedUpload
	for _, u := range s.refusedUploads {
		sameName := name == "" || u.Name == name
		if u.Namespace != namespace || !sameName {
			kept = append(kept, u)
		}
	}
	s.refusedUploads = kept
}

// RefusedUploads returns the uploads that still count as a problem, oldest first.
func (t *tables) RefusedUploads(now time.Time) []model.RefusedUpload {
	return slices.DeleteFunc(slices.Clone(t.refusedUploads), func(u model.RefusedUpload) bool {
		return now.Sub(u.At).Abs() >= refusedUploadMemory // The clock may have been set back.
	})
}

func (t *tables) persistRefusedUploads(k *snapshotWriter) {
	if len(t.refusedUploads) > 0 {
		k.json(t.refusedUploads)
		k.row()
	}
}

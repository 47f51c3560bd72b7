package volumestore

import (
	"fmt"
	"testing"

	"cube/api"
	"cube/internal/model"
)

func TestVolumesAreLimited(t *testing.T) {
	s := New(t.TempDir(), nil, NewGuard(nil, nil, ""))
	blog := api.NamespaceList{"blog"}
	for n := range api.MaxNodeVolumes - 1 {
		s.made[fmt.Sprint("v", n)] = record{Namespaces: blog}
	}
	if _, err := s.create(model.VolumeChange{Name: "last", Namespaces: blog}); err != nil {
		t.Error(err)
	}
	if _, err := s.create(model.VolumeChange{Name: "more", Namespaces: blog}); err == nil {
		t.Error("the node has exceeded its limit")
	}
}

package volume

import (
	"fmt"
	"testing"

	"cube/api"
	"cube/internal/lib/model"
)

func TestNamespaceCannotTakeAllVolumes(t *testing.T) {
	s := New(t.TempDir(), nil, NewGuard(nil, nil, ""))
	for n := range api.MaxNodeVolumes * 4 / 5 {
		s.made[fmt.Sprint("v", n)] = record{Namespaces: api.NamespaceList{"blog"}}
	}
	if _, err := s.create(model.VolumeChange{Name: "more", Namespaces: api.NamespaceList{"blog"}}); err == nil {
		t.Error("blog has exceeded its share")
	}
	if _, err := s.create(model.VolumeChange{Name: "copy", Namespaces: api.NamespaceList{"blog--1"}}); err == nil {
		t.Error("a preview of blog has a share of its own")
	}
	if _, err := s.create(model.VolumeChange{Name: "db", Namespaces: api.NamespaceList{"shop"}}); err != nil {
		t.Error(err)
	}
}

package routing

import (
	"reflect"
	"testing"

	"cube/api"
)

func TestNewAllowListCoversOldInstancesAndOldNumbers(t *testing.T) {
	s := newServer(t, 1)
	s.submit("web", task("web", 1, port("a", 80)))
	s.start(0, 1, 1)
	node := s.follow(0, "web")
	node.service()
	for _, next := range []api.Port{
		{Label: "a", To: 80, Allow: api.AllowList{}},
		{Label: "a", To: 81, Allow: api.AllowList{"x"}},
		{Label: "a", To: 81, Allow: api.AllowList{"y"}},
		{Label: "b", To: 81, Allow: api.AllowList{"z"}},
	} {
		s.submit("web", task("web", 1, next))
		for _, p := range node.service().Ports {
			if !reflect.DeepEqual(p.Allow, next.Allow) {
				t.Errorf("port %d allows %#v, want %#v", p.At, p.Allow, next.Allow)
			}
		}
	}
}

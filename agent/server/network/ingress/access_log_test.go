package ingress

import (
	"slices"
	"testing"
	"time"

	"cube/api"
)

func TestSelfDeclaredEdgeCannotDisplaceRequests(t *testing.T) {
	at := func(seconds ...int64) (list []api.LoggedRequest) {
		for _, s := range seconds {
			list = append(list, api.LoggedRequest{Time: time.Unix(s, 0)})
		}
		return list
	}
	m := mergedLog{tail: 3}
	m.add(at(2), true)
	m.add(at(97, 98, 99), false)
	m.add(at(1), true)
	if got, want := m.requests(), at(1, 2, 99); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

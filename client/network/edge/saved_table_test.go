package edge

import (
	"reflect"
	"testing"

	"github.com/hashicorp/go-hclog"

	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/seal"
)

func TestSavedTable(t *testing.T) {
	service := func(name string, version uint64) *model.Service { return &model.Service{Name: name, Version: version} }
	want := &rpc.RoutingUpdate{Index: 2, Services: []*model.Service{service("a", 1), service("b", 2)},
		Ingress:      &model.Ingress{Version: 1},
		Certificates: &rpc.CertificateSet{Certificates: []rpc.ServedCertificate{{Key: []byte("key")}}}}
	followed := []rpc.FollowedName{{Name: "a"}, {Name: "b"}, {Name: "unanswered"}, {Name: "dropped"}}
	var saved savedTable
	saved.merge(&rpc.RoutingUpdate{Index: 1, Ingress: want.Ingress, Certificates: want.Certificates,
		Services: []*model.Service{service("a", 1), service("b", 1), service("dropped", 1)}}, followed)
	saved.merge(&rpc.RoutingUpdate{Index: 2, Services: []*model.Service{service("b", 2)}}, followed[:3])

	s := &Supervisor{cfg: Config{Dir: t.TempDir(), Key: seal.NewKey()}, log: hclog.NewNullLogger()}
	if err := s.writeTable(saved); err != nil {
		t.Fatal(err)
	}
	s.loadTable()
	if !reflect.DeepEqual(s.table.Update, want) {
		t.Errorf("got %+v, want %+v", s.table.Update, want)
	}
	s.cfg.Key = seal.NewKey()
	s.loadTable()
	if s.table.Update != nil {
		t.Error("a node with a new identity loaded the old table")
	}
}

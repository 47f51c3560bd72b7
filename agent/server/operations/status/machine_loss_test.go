package status

import (
	"testing"

	"cube/api"
)

func TestStoresThatMayDieWithANode(t *testing.T) {
	n := &api.Node{ID: "id1", Name: "m1", Address: "10.0.0.1"}
	ownSite := outage{Outage: api.Outage{Site: "s3.shop.test", Outcome: api.LossCommand}}
	for _, test := range []struct {
		to      string
		servers []string
		want    bool
	}{
		{"/mnt/backups", []string{"m1"}, true},
		{"/mnt/backups", []string{"m2"}, false},
		{"/mnt/backups", []string{"m1", "m2", "m3"}, false},
		{"s3://localhost:9000/b", []string{"m1"}, true},
		{"s3://10.0.0.1:9000/b", []string{"m2"}, true},
		{"s3://10.0.0.2:9000/b", []string{"m1"}, false},
		{"s3://s3.shop.test/b", []string{"m2"}, true},
		{"s3://s3.provider.test/b", []string{"m1"}, false},
	} {
		f := &lossForecast{status: &api.ClusterStatus{}, outages: map[string][]outage{n.ID: {ownSite}}}
		for _, name := range test.servers {
			f.status.Servers = append(f.status.Servers, api.ServerStatus{Name: name})
		}
		if got := f.mayHaveStore(n, test.to); got != test.want {
			t.Errorf("%s with the servers %v: got %t", test.to, test.servers, got)
		}
	}
}

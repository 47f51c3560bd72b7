package launch

import (
	"net/netip"
	"testing"

	"cube/api"
	"cube/client/core/instance"
)

func TestInstanceNetwork(t *testing.T) {
	node := &api.Node{Address: "45.0.0.1", Network: api.NodeNetwork{Address: netip.MustParseAddr("10.82.128.7")}}
	task := &api.Task{Name: "db", Ports: []api.Port{{Label: "open", Public: new(true)}, {Label: "sql"}}}
	var a instance.State
	a.Job = "shop:web-run-1"
	a.Task = task.Name
	a.Ports = []api.PortBinding{{Label: "open", Host: 80}, {Label: "sql", Host: 20000}}
	network := Network(&api.Job{Parent: "shop:web"}, &a, task, node)
	m := network.Member(a.Key())
	if m.Caller != "0.db.web.shop.ns" || m.Hosts[0] != node.Network.Address || !m.Ports[0].Public || m.Ports[1].Public {
		t.Errorf("got the member %+v", m)
	}
	env := Environment(&a, task, node, "id")
	if env["CUBE_ADDR_open"] != "45.0.0.1:80" || env["CUBE_ADDR_sql"] != "10.82.128.7:20000" {
		t.Errorf("got the variables %v", env)
	}
}

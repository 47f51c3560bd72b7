package model

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"cube/api"
)

// machineWith parses networks. Those that start with ">" are behind a gateway.
func machineWith(text string) (list MachineNetworks) {
	for field := range strings.FieldsSeq(text) {
		prefix, viaGateway := strings.CutPrefix(field, ">")
		list = append(list, MachineNetwork{Prefix: netip.MustParsePrefix(prefix), ViaGateway: viaGateway})
	}
	return list
}

func TestFreeRange(t *testing.T) {
	for networks, want := range map[string]string{
		"": "10.82.0.0/15",
		"172.17.0.0/16 10.0.0.0/16 >10.128.0.0/9 10.96.0.0/12 10.88.0.0/16": "10.82.0.0/15",
		"10.83.4.0/24":                            "10.58.0.0/15",
		"10.0.0.0/8 172.17.0.0/16":                "172.16.0.0/16",
		">10.0.0.0/8 172.17.0.0/16":               "172.16.0.0/16",
		"10.0.0.0/8 172.16.4.0/22":                "172.24.0.0/15",
		">10.0.0.0/8 10.82.0.2/32 >172.16.0.0/12": "10.58.0.0/15",
		"10.0.0.0/8 172.16.0.0/12":                api.BenchmarkRange,
	} {
		got := machineWith(networks).FreeRange()
		if got.String() != want {
			t.Errorf("with %q: got %s, want %s", networks, got, want)
		}
		if _, err := (api.NetworkSettings{Range: got.String()}).Parse(); err != nil {
			t.Error(err)
		}
	}
}

func TestConflict(t *testing.T) {
	for networks, want := range map[string]bool{
		"10.0.0.0/16":              false,
		">10.0.0.0/8 10.0.0.2/32":  false,
		">10.0.0.0/8 10.83.0.2/32": true,
		"10.0.0.0/8":               true,
		">10.82.0.0/15":            true,
		">10.83.7.0/24":            true,
	} {
		if _, got := machineWith(networks).ForJoinRequest().Conflict(api.Network{}.Prefix()); got != want {
			t.Errorf("with %q: got %v, want %v", networks, got, want)
		}
	}
}

func TestManyNetworksFitIntoAJoinRequest(t *testing.T) {
	var list MachineNetworks
	for i := range 150 {
		list = append(list, machineWith(fmt.Sprintf(">192.168.%d.128/25", 100+i))...)
	}
	short := append(list, machineWith("10.0.0.0/8")...).ForJoinRequest()
	encoded, err := json.Marshal(short)
	if err != nil || len(encoded) > 3<<10 {
		t.Errorf("got %d bytes and error %v", len(encoded), err)
	}
	if _, found := short.Conflict(api.Network{}.Prefix()); !found {
		t.Error("the widest network was left out")
	}
}

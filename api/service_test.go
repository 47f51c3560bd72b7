package api

import "testing"

func TestLoopbackAlias(t *testing.T) {
	for address, want := range map[string]string{
		"127.0.0.1": "244.0.1.1", "127.0.61.2": "244.61.2.1", "127.1.0.1": "244.0.1.5",
		"127.255.255.254": "247.255.254.253", "::1": "244.0.0.1", "10.0.0.1": "", "fd00::1": "", "": "",
	} {
		got := (&Node{Address: address}).LoopbackAlias()
		if got != want || IsLoopbackAlias(got) != (want != "") || IsLoopbackAlias(address) {
			t.Errorf("the alias of %q is %q, want %q", address, got, want)
		}
	}
}

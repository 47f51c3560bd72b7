package command

import "testing"

func TestRaftRecover(t *testing.T) {
	p := newTerminal(t, nil)
	p.meta.Recover = func(dir string) (string, error) { return "recovered " + dir, nil }
	p.cube(0, "operator", "raft", "recover", "-yes", "-data-dir", "/d")
	p.shows("recovered /d")
}

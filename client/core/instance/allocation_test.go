package instance

import "testing"

func TestCopiesDoNotChangeTheAllocation(t *testing.T) {
	saved := State{ID: 7, Hooks: []State{{ID: 7, Assigned: Assigned{Part: "proxy"}}}}
	a := Restore(saved)
	saved.Hooks[0].Stage = StageTerminal
	a.State().Hooks[0].Stage = StageTerminal
	before := a.State()
	Step(a, Calling{Ref: Ref{ID: 7, Part: "proxy"}, Op: OpStop}, nil, at(0))
	if h := a.Hook("proxy", 0); h.Ended() || h.Busy() != OpStop || before.Hooks[0].Busy != OpNone {
		t.Errorf("the hook is %+v, and its earlier copy %+v", h, before.Hooks[0])
	}
}

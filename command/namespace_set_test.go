package command

import "testing"

func TestNamespaceSetRejectsBadLimits(t *testing.T) {
	for _, limit := range []string{"-cpu=-1", "-cpu=NaN", "-cpu=1e30", "-cpu=0.0001", "-memory=64", "-memory=lots",
		"-instances=-1", "-instances=1.5", "-instances="} {
		p := newTerminal(t, nil)
		p.cube(1, "namespace", "set", "shop", limit)
		p.complains("or none to remove the limit")
	}
}

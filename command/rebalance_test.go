package command

import (
	"strings"
	"testing"
)

func TestRebalance(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		populated(c)
		p.cube(1, "rebalance", "-plan")
		golden(t, "rebalance-plan", p.stdout.String())
		p.cube(0, "rebalance", "-plan", "-min-gain", "50")
		p.shows("Nothing to move: no instance would benefit enough from moving (4 checked)")
		p.cube(1, "rebalance", "-plan", "-json")
		p.shows(`"Why": "binpack +33"`)

		p.cube(2, "rebalance", "-max-moves", "3", "-per", "10m")
		p.shows(": 0 of 3 instances moved; at most 3 in 10m")
		p.shows("1 of 3 instances moved, web[1] waits to be healthy on n4, web[2] waits to be healthy on n4")
		p.shows("web[2] was not moved from n1: n4 no longer has enough capacity")
		p.shows("Rebalance: 2 of 3 instances moved, 1 not moved, in 1m")
		p.cube(0, "rebalance", "-min-gain", "50")
		p.shows("Nothing to move")
		p.cube(0, "rebalance", "-detach")
		p.shows(": 0 of 3 instances moved; 2 at a time")
		p.cube(0, "rebalance", "-cancel")
		p.shows("Rebalance: 0 of 3 instances moved, cancelled; moves in progress will finish")
		p.cube(0, "rebalance", "-status")
		p.shows("web[0]    n1    n4  33.0  moving  waits to be healthy on n4")
		p.cube(0, "rebalance", "-status", "-json")
		p.shows(`"Stage": "moving"`)
	})
}

func TestRebalanceErrors(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		for line, want := range map[string]string{
			"-plan -cancel":            "-plan cannot be combined with -cancel",
			"-status -min-gain 3":      "-status cannot be combined with -min-gain",
			"-cancel -detach":          "-cancel cannot be combined with -detach",
			"-json":                    "-json requires -plan or -status",
			"-min-gain 0":              "min_gain must be positive",
			"-max-moves 0":             "max_moves must be between 1 and 500, got 0",
			"-max-moves 501":           "max_moves must be between 1 and 500, got 501",
			"-per -1m":                 `"per" must be between 0 and 168h, got -1m`,
			"-plan -min-gain 1000.001": "at most 1000, got 1000.001",
		} {
			before := strings.Count(p.stderr.String(), "\n")
			p.cube(255, append([]string{"rebalance"}, strings.Fields(line)...)...)
			p.complains(want)
			if n := strings.Count(p.stderr.String(), "\n") - before; n != 1 {
				t.Errorf("rebalance %s says %d lines:\n%s", line, n, p.stderr.String())
			}
		}
	})
}

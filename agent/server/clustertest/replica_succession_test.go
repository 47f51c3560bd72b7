package clustertest

import (
	"fmt"
	"testing"
	"time"

	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// TestSuccession checks that a killed leader is replaced immediately. The failure of a whole machine is only detected
// through missed heartbeats.
func TestSuccession(t *testing.T) {
	for _, death := range []struct {
		name    string
		how     memnet.Death
		atLeast time.Duration
		atMost  time.Duration
	}{
		{"process", memnet.Reset, 0, 100 * time.Millisecond},
		{"machine", memnet.Blackhole, 300 * time.Millisecond, 5 * time.Second},
	} {
		t.Run(death.name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				c := cubetest.Empty(t)
				servers := c.StartThree()
				leader := cubetest.LeaderOf(servers...)
				for i := range 10 {
					leader.Register(cubetest.Job(fmt.Sprintf("job-%d", i), 1))
				}
				others := cubetest.Successors(servers, leader)
				time.Sleep(time.Second) // virtual time, so that the first successor has all entries
				start := time.Now()
				c.Net.Crash(leader.IP, death.how)
				next := cubetest.LeaderOf(others...)
				if took := time.Since(start); took < death.atLeast || took > death.atMost {
					t.Errorf("the next leader was ready after %s, want %s to %s", took, death.atLeast, death.atMost)
				}
				if death.how == memnet.Reset && next != others[0] {
					t.Errorf("%s is the leader, want %s", next.ID(), others[0].ID())
				}
				for i := range 10 {
					if next.Snapshot().Job(fmt.Sprintf("job-%d", i)) == nil {
						t.Errorf("job-%d is lost", i)
					}
				}
				leader.Stop()
			})
		})
	}
}

// TestFirstSuccessorIsBehind checks that the second successor becomes leader if the first one lacks committed entries.
func TestFirstSuccessorIsBehind(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		servers := c.StartThree()
		leader := cubetest.LeaderOf(servers...)
		leader.Register(cubetest.Job("early", 1))
		others := cubetest.Successors(servers, leader)
		time.Sleep(time.Second) // virtual time, so that all servers have the same entries
		c.Net.Cut(leader.IP, others[0].IP)
		leader.Register(cubetest.Job("late", 1))
		c.Net.Crash(leader.IP, memnet.Reset)
		c.Net.Heal()
		start := time.Now()
		next := cubetest.LeaderOf(others...)
		if took := time.Since(start); took > 500*time.Millisecond {
			t.Errorf("the next leader was ready after %s", took)
		}
		if next != others[1] || next.Snapshot().Job("late") == nil {
			t.Errorf("%s is the leader; it has job late: %v", next.ID(), next.Snapshot().Job("late") != nil)
		}
		leader.Stop()
	})
}

package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/internal/memnet"
)

// successors returns the other servers, in the order in which they try to succeed the leader.
func successors(members []*member, leader *member) []*member {
	others := slices.DeleteFunc(slices.Clone(members), func(m *member) bool { return m == leader })
	slices.SortFunc(others, func(a, b *member) int { return strings.Compare(a.cfg.ID, b.cfg.ID) })
	return others
}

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
				c := newCluster(t)
				servers := c.three()
				leader := leaderOf(servers...)
				for i := range 10 {
					leader.register(job(fmt.Sprintf("job-%d", i), 1))
				}
				others := successors(servers, leader)
				time.Sleep(time.Second) // virtual time, so that the first successor has all entries
				start := time.Now()
				c.net.Crash(leader.ip, death.how)
				next := leaderOf(others...)
				if took := time.Since(start); took < death.atLeast || took > death.atMost {
					t.Errorf("the next leader was ready after %s, want %s to %s", took, death.atLeast, death.atMost)
				}
				if death.how == memnet.Reset && next != others[0] {
					t.Errorf("%s is the leader, want %s", next.cfg.ID, others[0].cfg.ID)
				}
				for i := range 10 {
					if next.Snapshot().Job(fmt.Sprintf("job-%d", i)) == nil {
						t.Errorf("job-%d is lost", i)
					}
				}
				leader.halt()
			})
		})
	}
}

// TestFirstSuccessorIsBehind checks that the second successor becomes leader if the first one lacks committed entries.
func TestFirstSuccessorIsBehind(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		servers := c.three()
		leader := leaderOf(servers...)
		leader.register(job("early", 1))
		others := successors(servers, leader)
		time.Sleep(time.Second) // virtual time, so that all servers have the same entries
		c.net.Cut(leader.ip, others[0].ip)
		leader.register(job("late", 1))
		c.net.Crash(leader.ip, memnet.Reset)
		c.net.Heal()
		start := time.Now()
		next := leaderOf(others...)
		if took := time.Since(start); took > 500*time.Millisecond {
			t.Errorf("the next leader was ready after %s", took)
		}
		if next != others[1] || next.Snapshot().Job("late") == nil {
			t.Errorf("%s is the leader; it has job late: %v", next.cfg.ID, next.Snapshot().Job("late") != nil)
		}
		leader.halt()
	})
}

package cubetest

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"cube/client/driver"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// Each of these tests takes one fixed path through a search of searches_test.go, and makes all of that search's checks.
// So a change can't break a search unnoticed. The stories of TestCarelessDeployments are in whole_app_test.go.

func TestAdviceBringsBackAnAppThatLostItsDisk(t *testing.T) {
	for name, v := range map[string]variety{"one task": {}, "tasks that run together": {together: true}} {
		t.Run(name, func(t *testing.T) {
			withOperator(t, 1, func(o *operator) {
				o.consents = true
				o.step(func(db *app) { o.strike(o.named(o.dataOf(db).machine), diskLost) }, o.apps[0])
				o.endHistory()
			}, v.apply, withPager)
		})
	}
}

func TestBatchWorkOutlastsAMachineAndALeader(t *testing.T) {
	withBatchOperator(t, 1, func(o *batchOperator) {
		o.step(o.dispatch, nil)
		o.work.setFaulty(o.Clients[0].Name, true)
		o.strike(o.Clients[0], poweredOff)
		o.step(o.dispatch, nil)
		o.crashLeader()
		o.endHistory()
	})
}

func TestFixFollowsBadReleases(t *testing.T) {
	withReleaser(t, 1, func(o *releaser) {
		o.amongVisitors(func() {
			o.runAndUndo()
			o.push("app:latest", badMigration)
			o.run("")
			o.visitors.shipAtNight()
		})
	})
}

func TestClusterRecoversFromOneFaultAfterAnother(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		withNemesis(New(t, 3, 4), 1, func(n *nemesis, copies *copies) {
			for i, fault := range []func(){
				func() { copies.all[len(copies.all)-1].Return() },
				func() { n.liar.Lie(n.r) },
				func() { n.Servers[0].JumpClock(5 * time.Hour) },
				func() { n.Net.Partition([]string{n.Leader().IP}) },
				n.Net.Heal,
				func() { n.Leader().Crash() },
				func() {
					for _, running := range n.Clients[0].running() {
						n.Clients[0].Engine.Kill(running.Handle.Key.Allocation, driver.Exit{Code: 1})
					}
				},
				func() { n.Clients[0].Disk.Fill(100) },
				func() {
					n.Clients[1].Engine.Crash()
					n.badEngines[n.Clients[1]] = true
				},
				n.Clients[2].Crash,
			} {
				fault()
				for j := range 3 {
					n.writer.r = rand.New(rand.NewPCG(uint64(i), uint64(j))) // A failed write changes no later one.
					n.writer.write(t.Context())
					time.Sleep(2 * time.Second)
				}
			}
			if n.writer.acknowledged == 0 {
				t.Error("no write was acknowledged")
			}
		})
	})
}

func TestPausesAtTheLimitsReplaceNothing(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		turn := 0
		withSlowdowns(New(t, 3, 3), 1, leaderPause, time.Minute, func(n *nemesis, serverPause time.Duration) string {
			turn++
			paused, d := n.Clients[0], machinePause
			switch turn % 3 {
			case 0:
				n.Net.Stall(paused.IP, agentPause)
				time.Sleep(agentPause)
				return "pause the agent " + paused.Name
			case 1:
				paused, d = n.Leader(), serverPause
			}
			n.Net.Partition([]string{paused.IP})
			time.Sleep(d)
			n.Net.Partition()
			return fmt.Sprintf("pause the machine %s for %s", paused.Name, d)
		})
	})
}

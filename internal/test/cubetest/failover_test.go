package cubetest

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/tier"
)

func TestFailoverNeedsNobody(t *testing.T) {
	withNight(t, 1, func(n *night) {
		n.expect(0, "cluster status", "shop comes back by itself after 2m and the restore")
		first, before := n.home(), len(n.pager.chat.aboutProblems())
		n.expect(0, "sim node-down "+first.Name, "Everything would fit: 1 instance moved", "shop comes back by itself")
		n.isolate(first)
		n.pause(25)
		if n.serves() {
			n.fail("a machine without a lease takes writes")
		}
		n.pause(85)
		if n.home() != first {
			n.fail("Cube didn't wait for a reboot")
		}
		n.pause(30)
		if !n.serves() || n.home() == first {
			n.fail("the app isn't back 20 seconds after the wait:\n%s", n.cube("status").out)
		}
		n.pause(120)
		n.checkAnnouncedLosses()
		chat := n.pager.chat.aboutProblems()[before:]
		if len(chat) != 2 || !strings.Contains(chat[0].Text, "Cube recovers shop") {
			n.fail("want the story in two messages:\n%s", n.chatText())
		}
		second := n.home()
		n.heal()
		n.pause(60)
		n.expect(0, "cluster status", "Its files are in "+first.DataDir())
		if n.home() != second || first.Instances() > 0 {
			n.fail("the machine's return has moved the app, or its old writer is still there")
		}
	})
}

func TestMachineThatReturnsInTimeKeepsItsData(t *testing.T) {
	tier.Slow(t)
	withNight(t, 1, func(n *night) {
		first := n.home()
		n.failsOver = false // Any loss is a violation.
		n.loseOneAgent(first)
		n.loseOneAgent(n.Leader())

		n.powerOff(n.Servers[0])
		n.pause(30)
		n.expect(0, "cluster status", "would freeze the jobs with failover", "s2  The jobs with failover freeze")
		spare := n.Clients[slices.IndexFunc(n.Clients, func(m *Agent) bool { return m != first })]
		n.expect(0, "node rename "+spare.Name+" s2") // The name says that they are one machine.
		if s := n.cube("node drain -reboot -detach s2"); !strings.Contains(s.err, "would freeze the jobs") {
			n.fail("the drain doesn't warn of the freeze:\n%s%s", s.out, s.err)
		}
		n.powerOff(n.Servers[1])
		n.pause(25)
		if n.serves() {
			n.fail("the app runs without a majority of the servers")
		}
		n.heal()
		n.awaitService(time.Minute)

		n.loseStore()
		n.isolate(first)
		n.pause(200)
		n.expect(0, "cluster status", "Can't come back by itself")
		n.heal()
		n.awaitService(time.Minute)
		if n.home() != first {
			n.fail("the app has moved to %s", n.home().Name)
		}
	})
}

func TestFailoverKeepsToItsLimits(t *testing.T) {
	tier.Slow(t)
	withNight(t, 1, func(n *night) {
		n.run(`failover {
			after    = "30s"
			max_loss = "2m"
		}`)
		first := n.home()
		n.stopAgent(first) // Its programs go on, but get no backups.
		n.pause(240)
		n.expect(0, "cluster status", "Its machine is still on")
		n.consents = true
		n.expect(1, "node recover "+first.Name, "still renews the lease")
		n.isolate(first)
		n.pause(90)
		n.expect(0, "cluster status", "Can't come back by itself", "max_loss is 2m")
		n.expect(0, "node recover "+first.Name, "Restored volume "+nightVolume)
		n.awaitService(time.Minute)
		n.Net.Heal()
		n.pause(30)
		if n.keepers[first].Exist(nightVolume) {
			n.fail("the removed machine's writer is still there")
		}
		n.heal()
		n.pause(30)
		const returned = "A removed machine is running"
		n.expect(0, "cluster status", returned)
		n.rejoin(first)
		if status := n.cube("cluster status").out; strings.Contains(status, returned) {
			n.fail("the machine has rejoined, but the status says:\n%s", status)
		}
	})
}

func TestFailoverFromADeadDisk(t *testing.T) {
	tier.Slow(t)
	withNight(t, 1, func(n *night) {
		n.run(`failover { max_loss = "3m" }
			volume "unfilled" { destination = "/unfilled" }`)
		n.pause(200) // A volume that has been empty for longer than max_loss holds nothing up.
		first := n.home()
		n.programs.mu.Lock()
		n.destroy(rowsBelow(first.DataDir()))
		first.check(os.Rename(first.DataDir()+"/client/volumes/"+nightVolume, n.dir+"/unreadable"))
		n.programs.mu.Unlock()
		n.keepers[first].Kill(nightVolume)
		n.pause(30)
		n.awaitService(4 * time.Minute)
		if n.home() == first {
			n.fail("the app has stayed on %s", first.Name)
		}
		n.pause(120)
		n.checkAnnouncedLosses()
	})
}

func TestSuspendedMachineWakesAfterItsFailover(t *testing.T) {
	tier.Slow(t)
	withNight(t, 1, func(n *night) {
		first := n.home()
		n.suspend(first, 3*time.Minute)
		n.pause(60)
		if !n.serves() || n.home() == first || first.Instances() > 0 {
			n.fail("want the app on another machine only:\n%s", n.cube("status").out)
		}
	})
}

func TestEachMachineDiesInTurn(t *testing.T) {
	tier.Slow(t)
	withNight(t, 1, func(n *night) {
		deploy := func(inWorker string) {
			n.runOn(n.home(), api.DefaultNamespace, fmt.Sprintf(`job "shop" {
				together = true
				failover {}
				%s
				task "worker" {
					driver = "fake"
					%s
				}
			}`, writingTask("shop", "backup {}", ""), inWorker))
		}
		deploy(fmt.Sprintf("constraint {\nattribute = \"node.name\"\nvalue = %q\n}", n.home().Name))
		n.expect(0, "cluster status", "can't run elsewhere: constraint")
		deploy("")
		for range 3 {
			n.expect(0, "cluster status", "shop comes back by itself")
			n.expect(0, "sim node-down "+n.home().Name, "2 instances moved")
			n.powerOff(n.home())
			n.pause(30)
			n.awaitService(2 * time.Minute)
			n.heal()
			n.pause(90)
		}
		n.checkAnnouncedLosses()
		if !strings.Contains(n.chatText(), "the old copy there is in the trash") {
			n.fail("the last failover had no free machine, but the chat has:\n%s", n.chatText())
		}
	})
}

func TestOneCommandAfterTwoLostMachines(t *testing.T) {
	tier.Slow(t)
	withNight(t, 1, func(n *night) {
		n.failsOver = false // Any loss is a violation.
		n.powerOff(n.Servers[1])
		n.powerOff(n.Servers[2])
		n.pause(60)
		n.consents = false
		n.expect(1, "node recover -machine-is-off s2 s2 s3", "add -machine-is-off s3")
		if n.serves() {
			n.fail("the app runs without a majority of the servers")
		}
		n.expect(0, "node recover -machine-is-off s2 -machine-is-off s3 s2 s3", "goes on alone")
		n.awaitService(time.Minute)
		n.expect(0, "cluster status", "1 of 1 voter healthy", "failover needs 3 servers")
	})
}

func TestGivenUpServersStayGivenUp(t *testing.T) {
	tier.Slow(t)
	withNight(t, 1, func(n *night) { n.giveUpMost() })
}

func TestBadNightStory(t *testing.T) {
	tier.Slow(t)
	withNight(t, 2, func(n *night) { n.play(1) })
}

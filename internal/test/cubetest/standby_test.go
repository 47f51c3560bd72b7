package cubetest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"cube/internal/test/tier"
)

// wantBack checks that the database has gone on within a time, on a machine, and with every commit.
func (c *pair) wantBack(on *Agent, within time.Duration) {
	c.t.Helper()
	c.pause(int(within.Seconds()) + 5)
	if primary, _, _ := c.copies(); primary != on {
		c.fail("the primary is on %s, want %s:\n%s", primary.Name, on.Name, c.cube("status").out)
	}
	if longest := c.takeLongestWait(); longest > within {
		c.fail("a commit has waited for %s, want at most %s", longest, within)
	}
	c.checkLosses()
}

func TestStandbyTakesOver(t *testing.T) {
	withStandby(t, 1, func(c *pair) {
		primary, standby := c.awaitStandby()
		c.expect(0, "cluster status", "data_pg switches to its standby on "+standby.Name)
		c.expect(0, "status pg", "Standby", standby.Name+", with every commit")
		c.expect(0, "sim node-down "+primary.Name, "1 moved    "+primary.Name+"    "+standby.Name)
		c.expect(0, "sim node-down "+standby.Name)
		if out := c.cube("sim node-down " + primary.Name).out; strings.Contains(out, "volume "+pairVolume) {
			c.fail("a simulation ignores the standby:\n%s", out)
		}
		c.takeLongestWait()
		c.powerOff(primary)
		c.wantBack(standby, 20*time.Second)
		c.pause(120)
		if chat := c.chatText(); !strings.Contains(chat, "from its standby on "+standby.Name+", which has every commit") {
			c.fail("the chat has:\n%s", chat)
		}
		c.heal()
		c.pause(20)
		c.expect(0, "volume status "+pairVolume, "Trash")
		if status := c.cube("status").out; strings.Contains(status, "Problems") {
			c.fail("the machine is back, but the status says:\n%s", status)
		}

		primary, standby = c.awaitStandby()
		c.powerOff(standby)
		c.wantBack(primary, 5*time.Second)
	})
}

func TestStoppedAgentLeavesThePrimaryAlone(t *testing.T) {
	tier.Slow(t)
	withStandby(t, 1, func(c *pair) {
		primary, standby := c.awaitStandby()
		for _, m := range []*Agent{primary, standby, c.Leader()} {
			c.takeLongestWait()
			c.stopAgent(m)
			c.pause(200)
			c.heal()
			c.wantBack(primary, time.Second)
			if _, same := c.awaitStandby(); same != standby {
				c.fail("the agent of %s has caused a new standby", m.Name)
			}
		}
	})
}

func TestStandbyThatIsBehindIsNotPromoted(t *testing.T) {
	tier.Slow(t)
	withStandby(t, 1, func(c *pair) {
		primary, _ := c.awaitStandby()
		c.setSlow(true)
		c.pause(60)
		c.expect(0, "volume status "+pairVolume, "not known to have every commit")
		c.powerOff(primary)
		c.pause(90)
		if c.commits() {
			c.fail("a standby that is behind was promoted")
		}
		c.setSlow(false)
		if !holdsWithin(2*time.Minute, c.commits) {
			c.fail("the backup wasn't restored:\n%s", c.cube("status").out)
		}
		c.tidyUp()
	})
}

func TestPatchDayCostsSeconds(t *testing.T) {
	tier.Slow(t)
	withStandby(t, 1, func(c *pair) {
		for _, flag := range []string{"-reboot", "", "-reboot"} { // The next drain has to wait for the next standby.
			primary, _, _ := c.copies()
			c.takeLongestWait()
			c.expect(0, "node drain "+flag+" "+primary.Name)
			c.powerOff(primary)
			c.pause(7)
			if longest := c.takeLongestWait(); longest > 7*time.Second {
				c.fail("a commit has waited for %s", longest)
			}
			c.heal()
			c.cube("node eligibility -enable " + primary.Name)
		}
		c.checkLosses()
	})
}

// A standby's room must not go to the instances that have lost their node with the primary.
func TestPromotionKeepsItsRoom(t *testing.T) {
	tier.Slow(t)
	withStandby(t, 1, func(c *pair) {
		primary, standby := c.awaitStandby()
		c.enter(c.runText(fakeTask("filler", "count = 2000")) + " -detach")
		c.pause(30)
		c.expect(0, "cluster status", "data_pg switches to its standby on "+standby.Name)
		c.takeLongestWait()
		c.powerOff(primary)
		c.wantBack(standby, 20*time.Second)
	})
}

func TestRebuiltServersOnlyPromoteWithConsent(t *testing.T) {
	tier.Slow(t)
	for _, lost := range []string{"primary", "standby"} {
		t.Run(lost, func(t *testing.T) {
			withStandby(t, 1, func(c *pair) {
				gone, left := c.awaitStandby()
				if lost == "standby" {
					gone, left = left, gone
				}
				const command = "node recover -accept-loss db-data_db" // The first app may be there too.
				line := command
				for _, m := range slices.Concat(c.Servers[1:], []*Agent{gone}) {
					c.powerOff(m)
					line += " -machine-is-off " + m.Name + " " + m.Name
				}
				c.pause(60)
				c.consents = false
				if lost == "primary" {
					c.expect(1, line, "promote its standby on "+left.Name, "-accept-loss "+pairVolume)
					c.pause(200)
					if c.commits() {
						c.fail("the standby was promoted without consent")
					}
					line = command + " -accept-loss " + pairVolume + " -machine-is-off " + gone.Name + " " + gone.Name
				}
				c.expect(0, line)
				c.pause(30)
				c.takeLongestWait()
				c.wantBack(left, time.Second)
			})
		})
	}
}

func TestCarelessStandbyStory(t *testing.T) {
	tier.Slow(t)
	withStandby(t, 2, func(c *pair) { c.play(2) })
}

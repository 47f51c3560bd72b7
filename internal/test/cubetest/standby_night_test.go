package cubetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/signal"
)

const (
	pairVolume = "data_pg"
	pairTick   = 500 * time.Millisecond
)

// pair is a careless operator whose PostgreSQL has failover. No acknowledged commit may be lost, unless a restore or a
// promotion with consent has replaced the data.
type pair struct {
	*night
	major, edit int
	key         string
	isStruck    bool            // a fault has not been repaired yet
	explained   map[string]bool // the moves that may no longer excuse a loss

	// programs.mu guards these.
	acknowledged []string
	acknowledger *program
	told         map[*program]int // how many commits each has acknowledged
	written      time.Time        // when the latest commit was acknowledged
	longestWait  time.Duration    // between two of them
	losses       []string
	isSlow       bool // the standby gets less than the primary writes
}

func withStandby(t *testing.T, seed uint64, work func(*pair)) {
	withEmptyNight(t, seed, func(n *night) {
		c := &pair{night: n, major: 17, key: "failover {}", explained: map[string]bool{}, told: map[*program]int{}}
		ctx, cancel := context.WithCancel(context.Background())
		var ticking sync.WaitGroup
		defer ticking.Wait()
		defer cancel()
		agents := map[string]*Agent{}
		for _, m := range n.Clients {
			agents[m.Name] = m
		}
		ticking.Go(func() {
			for signal.Pause(ctx, pairTick) {
				c.tick(agents)
			}
		})
		c.expect(0, c.file())
		c.awaitStandby()
		c.pause(70) // for the first backup
		work(c)
	})
}

func (c *pair) file() string {
	return c.runText(fmt.Sprintf(`task "pg" {
		%s
		driver   = "fake"
		database = true
		env      = { %s = "%d", EDIT = "%d" }
		port "db" { to = 5432 }
		volume "data" {
			destination = "/data"
			backup { every = "1m" }
		}
	}`, c.key, majorVariable, c.major, c.edit))
}

// tick lets each primary take a commit, and each standby follow.
func (c *pair) tick(agents map[string]*Agent) {
	c.programs.mu.Lock()
	defer c.programs.mu.Unlock()
	running := slices.DeleteFunc(slices.Clone(c.programs.alive()), func(p *program) bool {
		return p.server == nil || !p.runs()
	})
	sourceOf := func(p *program, slot string) *program {
		for _, primary := range running {
			if primary.admits(slot) && c.Net.Connects(agents[p.place.machine].IP, agents[primary.place.machine].IP) {
				return primary
			}
		}
		return nil
	}
	for _, p := range running {
		if p.place.name != standbyPlace {
			c.note(p, p.setLines(logFile, append(p.lines(logFile), fmt.Sprint(p.id[:4], time.Now().UnixMilli()%1e7))))
		}
	}
	for _, p := range running {
		r := p.server
		if primary := sourceOf(p, r.follows); primary != nil && r.isStandby {
			limit := 1000
			if c.isSlow {
				limit = int(time.Now().UnixMilli() / 500 % 2)
			}
			c.note(p, p.receive(primary, limit))
		}
		if r.copyFor != "" && time.Since(r.started) > 3*time.Second {
			exit := driver.Exit{Code: 1}
			if primary := sourceOf(p, r.copyFor); primary != nil && p.copyFrom(primary) == nil {
				exit.Code = 0
			}
			agents[p.place.machine].Engine.Kill(p.handle.Key.Allocation, exit)
		}
	}
	for _, p := range running {
		if p.place.name != standbyPlace {
			c.acknowledge(p)
		}
	}
}

func (c *pair) note(p *program, err error) {
	if err != nil && p.driver.Alive(p.handle) {
		c.fail("removed while in use: %s: %v", p.place, err)
	}
}

// acknowledge notes the commits that a primary's clients have been told of.
func (c *pair) acknowledge(p *program) {
	commits := p.acknowledged()
	if len(commits) <= c.told[p] || !strings.HasPrefix(commits[len(commits)-1], p.id[:4]) {
		return // It has told them of nothing new.
	}
	c.told[p] = len(commits)
	if continues(c.acknowledged, commits) {
		return
	}
	if last := c.acknowledger; last != nil && p.server.started.Before(last.server.started) {
		c.fail("two copies acknowledge commits: %s after %s", p.place, last.place)
	}
	if c.acknowledger == nil || c.acknowledger.place != p.place {
		c.tell("    the primary is %s", p.place)
	}
	if !continues(commits, c.acknowledged) {
		c.tell("    it lacks acknowledged commits")
		c.losses = append(c.losses, p.place.String())
	}
	if c.acknowledger != nil {
		c.longestWait = max(c.longestWait, time.Since(c.written))
	}
	c.acknowledged, c.acknowledger, c.written = commits, p, time.Now()
}

// checkLosses wants a move for each loss that has given the data up by the rules of the previous failover.
func (c *pair) checkLosses() {
	moves, _, err := c.Up().ListVolumeMoves(c.t.Context(), api.Query{})
	c.Servers[0].check(err)
	excuses := 0
	for _, m := range moves {
		givesUp := m.IsRestore() || m.Promotion == api.PromotionAccepted
		if givesUp && m.Failure == "" && !c.explained[m.ID] {
			c.explained[m.ID] = true
			excuses++
		}
	}
	c.programs.mu.Lock()
	defer c.programs.mu.Unlock()
	if len(c.losses) > excuses {
		c.fail("acknowledged commits are lost in %q", c.losses)
	}
	c.losses = nil
}

// takeLongestWait returns the longest time without a commit since the previous call.
func (c *pair) takeLongestWait() time.Duration {
	c.programs.mu.Lock()
	defer c.programs.mu.Unlock()
	longest := max(c.longestWait, time.Since(c.written))
	c.longestWait = 0
	return longest
}

func (c *pair) commits() bool {
	c.programs.mu.Lock()
	defer c.programs.mu.Unlock()
	return time.Since(c.written) <= 2*pairTick
}

// copies returns the machines of the home and of the standby. It makes one up if there is no leader, or no such copy.
func (c *pair) copies() (primary, standby *Agent, protects bool) {
	primary, standby = pick(c.r, c.Clients...), pick(c.r, c.Clients...)
	if !slices.ContainsFunc(c.Servers, (*Agent).Running) {
		return primary, standby, false
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
	defer cancel()
	volumes, _, _ := c.Up().ListVolumes(ctx, api.Query{Prefix: pairVolume})
	for _, v := range volumes {
		if v.State == api.CopyCurrent {
			primary = c.named(v.NodeName)
			protects = v.Standby.Protects() && v.Move == nil
		}
		if v.Standby.NodeName != "" {
			standby = c.named(v.Standby.NodeName)
		}
	}
	return primary, standby, protects
}

func (c *pair) awaitStandby() (primary, standby *Agent) {
	isReady := func() (protects bool) {
		primary, standby, protects = c.copies()
		return protects && c.commits()
	}
	if !holdsWithin(15*time.Minute, isReady) {
		c.fail("the database has no synchronous standby:\n%s%s", c.cube("status").out,
			c.cube("volume status "+pairVolume).out)
	}
	return primary, standby
}

func (c *pair) setSlow(slow bool) {
	c.programs.mu.Lock()
	defer c.programs.mu.Unlock()
	c.isSlow = slow
}

func (c *pair) strikeAtRandom() {
	c.isStruck = true
	primary, standby, _ := c.copies()
	either, server := pick(c.r, primary, primary, standby), pick(c.r, c.Servers...)
	pick(c.r,
		func() { c.powerOff(primary) },
		func() { c.powerOff(either) },
		func() { c.powerOff(server) },
		func() { c.isolate(either) },
		func() { c.isolate(either, server) },
		func() { c.cutSome(either) },
		func() { c.cutSome(server) },
		func() { c.stopAgent(either) },
		func() { c.suspend(either, time.Duration(2+c.r.IntN(60))*time.Second) },
		func() {
			c.tell("FAULT: %s is cut off from %s", primary.Name, standby.Name)
			c.Net.Cut(primary.IP, standby.IP)
		},
		func() {
			c.tell("FAULT: the standby is slow")
			c.setSlow(true)
			c.onHeal(func() { c.setSlow(false) })
		},
		c.loseStore,
	)()
}

// changeAtRandom starts a change, and doesn't wait for it.
func (c *pair) changeAtRandom() {
	if !slices.ContainsFunc(c.Servers, (*Agent).Running) {
		return
	}
	primary, standby, _ := c.copies()
	either := pick(c.r, primary, standby)
	deploy := func() { c.insist(c.file() + " -detach") }
	c.consents = true
	for _, m := range c.Clients {
		if c.isStruck && c.faults[m] == "" { // The operator doesn't say of a machine that runs that it is off.
			c.faults[m] = cutOff
			defer delete(c.faults, m)
		}
	}
	pick(c.r,
		func() { c.enter("volume move -detach -to " + standby.Name + " " + pairVolume) },
		func() { c.enter("volume move -detach -to " + pick(c.r, c.Clients...).Name + " " + pairVolume) },
		func() { c.enter("volume move -cancel " + pairVolume) },
		func() { c.insist("volume restore -detach -to " + either.Name + " " + pairVolume + " latest") },
		func() { c.recoverAnyCopy(&app{volume: pairVolume}) },
		func() { c.enter("node drain -detach " + pick(c.r, "", "-force", "-reboot") + " " + either.Name) },
		func() { c.enter("task restart -detach pg") },
		func() { c.insist("task revert -detach pg") },
		func() { c.enter("task stop -detach pg") },
		func() { c.edit++; deploy() },
		func() { c.major++; deploy() },
		func() { c.key = pick(c.r, "", "failover { standby = false }"); deploy() },
	)()
}

// tidyUp does what the operator does in the morning, after which the database must have a standby again.
func (c *pair) tidyUp() {
	c.heal()
	c.pause(60)
	c.isStruck = false
	c.consents = true
	for _, m := range c.Clients {
		c.cube("node drain -cancel " + m.Name)
		c.cube("node eligibility -enable " + m.Name)
	}
	c.key = "failover {}"
	c.insist(c.file() + " -detach")
	if !holdsWithin(10*time.Minute, c.commits) {
		c.fail("the database isn't back:\n%s%s", c.cube("status").out, c.cube("volume status "+pairVolume).out)
	}
	c.pause(20)
	volumes, _, _ := c.Up().ListVolumes(c.t.Context(), api.Query{Prefix: pairVolume})
	for _, v := range volumes {
		if v.State.IsSpare() {
			c.insist("volume delete -node " + v.NodeName + " " + pairVolume)
		}
	}
	c.awaitStandby()
	c.checkLosses()
}

// play goes through some troubles, in each of which faults and changes overlap.
func (c *pair) play(troubles int) {
	for range troubles {
		if c.failed() {
			return
		}
		for range 1 + c.r.IntN(4) {
			pick(c.r, c.strikeAtRandom, c.changeAtRandom)()
			c.pause(pick(c.r, 0, 1, 2, 4, 8, 15, 40, 150))
		}
		c.tidyUp()
	}
}

package cubetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/api/brief"
	"cube/client"
	"cube/client/driver"
	"cube/client/storage/lease"
	"cube/internal/lib/signal"
	"cube/internal/protocol/identity"
)

// failedOver is a loss that a job's standing consent has covered.
type failedOver struct {
	to   place
	at   time.Time
	lost time.Duration // from the first write that is gone to the last
}

// keeperHost runs a machine's lease.Keeper. Like the real process, that outlives the agent, but not the machine.
type keeperHost struct {
	machine  *Agent
	programs *programs

	mu      sync.Mutex
	keeper  *lease.Keeper // nil if none runs
	stop    func()
	freezes int // guarded by programs.mu

	sleptAt atomic.Int64 // the uptime at which the machine was suspended, or 0
}

func (h *keeperHost) uptime() time.Duration {
	return time.Duration(cmp.Or(h.sleptAt.Load(), time.Now().UnixNano()))
}

func (h *keeperHost) Start(before lease.Status) error {
	h.Stop()
	dir := filepath.Join(h.machine.DataDir(), "client")
	credentials, err := identity.Load(dir, api.RoleClient)
	if err := errors.Join(err, os.MkdirAll(lease.Dir(dir), 0o700)); err != nil {
		return err
	}
	k := lease.NewKeeper(lease.KeeperConfig{Dir: lease.Dir(dir), Credentials: credentials, Writers: h,
		Dial: h.machine.net.Host(h.machine.IP).Dial, Log: hclog.NewNullLogger(),
		Uptime: h.uptime}, before)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { k.Run(ctx) })
	h.mu.Lock()
	defer h.mu.Unlock()
	h.keeper, h.stop = k, func() { cancel(); running.Wait() }
	return nil
}

func (h *keeperHost) Stop() {
	h.mu.Lock()
	stop := h.stop
	h.keeper, h.stop = nil, nil
	h.mu.Unlock()
	if stop != nil {
		stop()
	}
}

func (h *keeperHost) Exchange(news lease.News) (lease.Status, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.keeper == nil {
		return lease.Status{}, errors.New("no keeper runs")
	}
	return h.keeper.Exchange(news), nil
}

func (h *keeperHost) IsCurrent(lease.Status) bool { return true }

func (h *keeperHost) each(volume string, do func(*program)) (found bool) {
	h.programs.mu.Lock()
	defer h.programs.mu.Unlock()
	for _, p := range h.programs.alive() {
		if p.place.machine == h.machine.Name && p.place.name == volume {
			found = true
			do(p)
		}
	}
	return found
}

func (h *keeperHost) Exist(volume string) bool { return h.each(volume, func(*program) {}) }
func (h *keeperHost) Thaw(volume string)       { h.each(volume, func(p *program) { p.frozen = false }) }

func (h *keeperHost) Freeze(volume string) {
	h.each(volume, func(p *program) {
		p.frozen = true
		h.freezes++
	})
}

func (h *keeperHost) Kill(volume string) {
	h.each(volume, func(p *program) { h.machine.Engine.Kill(p.handle.Key.Allocation, driver.Exit{Code: 137}) })
}

func (h *keeperHost) KillContainer(id string) {
	h.programs.dataModel.fail("the lease process has killed %s, which has no stop_on_client_after", id)
}

// night is an operator who sleeps, while an app with failover runs on three servers and three machines.
type night struct {
	*operator
	keepers map[*Agent]*keeperHost
	healed  []func()

	stalledUntil time.Time // Nothing ends a stall sooner.
}

const nightVolume = "shop_shop"

var shopApp = &app{name: "shop"}

func withNight(t *testing.T, seed uint64, work func(*night)) {
	withEmptyNight(t, seed, func(n *night) {
		n.run("failover {}")
		work(n)
	})
}

// withEmptyNight is like withNight, but runs no app.
func withEmptyNight(t *testing.T, seed uint64, work func(*night)) {
	n := &night{keepers: map[*Agent]*keeperHost{}}
	withOperator(t, seed, func(o *operator) {
		defer func() {
			for m, h := range n.keepers {
				_ = m.Stop() // It may be cut off.
				h.Stop()
			}
		}()
		n.operator = o
		o.must("stop " + o.apps[0].job)
		o.apps = nil
		for _, m := range o.Clients {
			h, customize := &keeperHost{machine: m, programs: o.programs}, m.cfg.Client.Customize
			n.keepers[m] = h
			m.RestartWith(func(c *client.Config) {
				customize(c)
				c.Leases = h
			})
		}
		o.reconnect()
		o.failsOver = true
		work(n)
	}, withPager, func(o *operator) { o.minServers, o.setting = 3, setting{namespace: api.DefaultNamespace} })
}

func (n *night) run(key string) {
	n.runOn(n.Clients[0], api.DefaultNamespace, writingTask("shop", "backup {}", key))
}

func (n *night) home() *Agent { return n.machineOf("shop") }

// serves reports whether the app has just acknowledged a write.
func (n *night) serves() bool { return time.Since(n.dataOf(shopApp).written) <= 2*writeInterval }

func (n *night) awaitService(within time.Duration) time.Duration {
	start := time.Now()
	if !holdsWithin(within, n.serves) {
		n.fail("the app isn't back after %s:\n%s", within, n.cube("status").out)
	}
	return time.Since(start)
}

func (n *night) freezes() (total int) {
	n.programs.mu.Lock()
	defer n.programs.mu.Unlock()
	for _, h := range n.keepers {
		total += h.freezes
	}
	return total
}

func (n *night) onHeal(f func()) { n.healed = append(n.healed, f) }

func (n *night) heal() {
	n.tell("all is repaired")
	n.Net.Heal()
	for _, f := range n.healed {
		f()
	}
	n.healed = nil
}

func (n *night) powerOff(m *Agent) {
	if !m.Running() {
		return
	}
	if m.Engine == nil {
		n.tell("FAULT: %s is powered off", m.Name)
		m.Crash()
		n.healed = slices.Insert(n.healed, 0, m.Return) // The repair of a node waits for the servers.
		return
	}
	n.strike(m, poweredOff)
	n.keepers[m].Stop()
	n.onHeal(func() {
		signal.Pause(context.Background(), time.Until(n.stalledUntil)) // The repair expects the machine to connect.
		n.repair(m)
	})
}

func (n *night) stopAgent(m *Agent) {
	if m.Running() {
		n.tell("FAULT: the agent of %s stops", m.Name)
		_ = m.Stop() // It may be cut off.
		n.onHeal(m.Start)
	}
}

// suspend stops a machine's network, its programs and the clock of its Keeper, which then jumps. The programs wake one
// tick after the Keeper: what they write before that is a risk that the guide names.
func (n *night) suspend(m *Agent, d time.Duration) {
	h := n.keepers[m]
	n.tell("FAULT: %s is suspended for %s", m.Name, d)
	n.Net.Stall(m.IP, d)
	h.sleptAt.Store(int64(h.uptime()))
	sleep := func(asleep bool) {
		for _, volume := range []string{nightVolume, pairVolume, standbyPlace} {
			h.each(volume, func(p *program) { p.asleep = asleep })
		}
	}
	sleep(true)
	signal.Pause(context.Background(), d)
	h.sleptAt.Store(0)
	signal.Pause(context.Background(), 101*time.Millisecond)
	sleep(false)
}

// cutSome cuts a random part of a machine's connections, each in one direction or in both.
func (n *night) cutSome(m *Agent) {
	for _, other := range n.agents() {
		in, out := n.r.IntN(3) == 0, n.r.IntN(2) == 0
		if other == m || (!in && !out) {
			continue
		}
		n.tell("FAULT: %s is cut off from %s (in: %t, out: %t)", m.Name, other.Name, in, out)
		if in {
			n.Net.Cut(other.IP, m.IP)
		}
		if out {
			n.Net.Cut(m.IP, other.IP)
		}
	}
}

func (n *night) isolate(group ...*Agent) {
	var addresses, names []string
	for _, m := range group {
		addresses, names = append(addresses, m.IP), append(names, m.Name)
	}
	n.tell("FAULT: %v are cut off from the rest", names)
	n.Net.Partition(addresses)
}

func (n *night) loseStore() {
	if _, err := os.Stat(n.store() + ".away"); err == nil {
		return
	}
	n.tell("FAULT: the store is down")
	n.Servers[0].check(os.Rename(n.store(), n.store()+".away"))
	n.onHeal(func() {
		n.Servers[0].check(errors.Join(os.RemoveAll(n.store()), os.Rename(n.store()+".away", n.store())))
	})
}

func (n *night) strikeAtRandom() {
	home, server := n.home(), pick(n.r, n.Servers...)
	pick(n.r,
		func() { n.powerOff(home) },
		func() { n.powerOff(pick(n.r, n.agents()...)) },
		func() { n.isolate(home) },
		func() { n.isolate(home, server) },
		func() { n.cutSome(home) },
		func() { n.cutSome(server) },
		func() { n.stopAgent(home) },
		func() {
			n.powerOff(server)
			n.powerOff(pick(n.r, n.Servers...))
		},
		func() {
			d := time.Duration(5+n.r.IntN(200)) * time.Second
			n.tell("FAULT: the network of %s stalls for %s", home.Name, d)
			n.Net.Stall(home.IP, d)
			n.stalledUntil = api.Latest(n.stalledUntil, time.Now().Add(d))
		},
		func() { n.suspend(home, time.Duration(5+n.r.IntN(200))*time.Second) },
		n.loseStore,
	)()
}

// leaveWorkUnfinished starts a change that should lose nothing, and doesn't wait for it. It returns the commands with
// which the operator tidies up in the morning.
func (n *night) leaveWorkUnfinished() (tidy []string) {
	home, other := n.home(), pick(n.r, n.Clients...)
	deploy := func(rest string) string { return n.runText(writingTask("shop", "backup {}", rest)) }
	drain := func(flag string) {
		n.enter("node drain -detach " + flag + " " + home.Name)
		tidy = []string{"node drain -cancel " + home.Name, "node eligibility -enable " + home.Name}
	}
	pick(n.r,
		func() { n.enter("volume move -detach -to " + other.Name + " " + nightVolume) },
		func() { n.enter(deploy(fmt.Sprintf("failover { max_loss = \"%dm\" }", 50+n.r.IntN(10))) + " -detach") },
		func() {
			n.enter(deploy("") + " -detach")
			tidy = []string{deploy("failover {}")}
		},
		func() { n.enter("task restart -detach shop") },
		func() { drain("-force") },
		func() { drain("-reboot") },
	)()
	n.pause(pick(n.r, 0, 0, 1, 3, 10))
	return tidy
}

// play goes through some troubles, each of which ends by itself.
func (n *night) play(troubles int) {
	for range troubles {
		if n.failed() {
			return
		}
		if n.r.IntN(4) == 0 {
			n.loseOneAgent(pick(n.r, n.agents()...))
			continue
		}
		var tidy []string
		if n.r.IntN(2) == 0 {
			tidy = n.leaveWorkUnfinished()
		}
		for range 1 + n.r.IntN(3) {
			n.strikeAtRandom()
			n.pause(pick(n.r, 1, 15, 30, 110, 125, 135, 200))
		}
		n.heal()
		n.pause(200) // A stall may last that long.
		for _, line := range tidy {
			n.enter(line)
		}
		n.awaitService(5 * time.Minute)
		n.checkAnnouncedLosses()
		n.dropOldCopies()
	}
}

// giveUpMost ends a night: the app's machine and two servers die, a person gives them up, and they all come back.
func (n *night) giveUpMost() {
	home, lost := n.home(), slices.Clone(n.Servers)
	survivor := pick(n.r, lost...)
	lost = append(slices.DeleteFunc(lost, func(m *Agent) bool { return m == survivor }), home)
	for _, m := range lost {
		n.powerOff(m)
	}
	n.healed = nil
	n.pause(60)
	n.consents = true
	line := "node recover -accept-loss db-data_db -accept-loss " + nightVolume
	for _, m := range lost {
		line += " -machine-is-off " + m.Name + " " + m.Name
	}
	n.expect(0, line, "Removed node "+home.Name)
	n.awaitService(2 * time.Minute)
	n.Net.Cut(home.IP, survivor.IP) // Only the servers can learn of their removal.
	n.r.Shuffle(len(lost), func(i, j int) { lost[i], lost[j] = lost[j], lost[i] })
	for _, m := range lost {
		n.tell("%s comes back", m.Name)
		if m == home {
			m.Engine.Recover()
		}
		m.Return()
		n.pause(pick(n.r, 0, 1, 20))
	}
	n.pause(120)
	for _, m := range slices.DeleteFunc(lost, func(m *Agent) bool { return m == home }) {
		if _, _, err := m.API().ListNodes(n.t.Context(), api.Query{}); !strings.Contains(fmt.Sprint(err), "removed") {
			n.fail("%s doesn't say that it was removed: %v", m.Name, err)
		}
		_ = m.Stop() // The operator asks the first server that runs.
	}
	if n.keepers[home].Exist(nightVolume) || !n.serves() {
		n.fail("want the app on another machine only:\n%s", n.cube("status").out)
	}
	n.expect(0, "cluster status", "1 of 1 voter healthy", "A removed machine is running")
}

// loseOneAgent checks that the app doesn't notice.
func (n *night) loseOneAgent(m *Agent) {
	home, freezes := n.home(), n.freezes()
	n.stopAgent(m)
	n.pause(200)
	if n.home() != home || n.freezes() != freezes || !n.serves() {
		n.fail("the agent of %s has caused a freeze or a failover", m.Name)
	}
	n.heal()
	n.pause(40)
}

// dropOldCopies does what a person does in the morning, so that the machines can take the volume again.
func (n *night) dropOldCopies() {
	n.consents = true
	for _, m := range n.Clients {
		if _, err := os.Stat(m.DataDir() + "/client/volumes/" + nightVolume); err == nil && m != n.home() {
			n.insist("volume delete -node " + m.Name + " " + nightVolume)
		}
	}
	n.pause(30)
}

var announcedLoss = regexp.MustCompile(nightVolume + ` on (\w+), which may lack up to (\w+) of writes`)

// checkAnnouncedLosses checks that the chat has heard of each failover, and of no smaller loss than the real one.
func (n *night) checkAnnouncedLosses() {
	n.mu.Lock()
	losses := n.failovers
	n.failovers = nil
	n.mu.Unlock()
	for _, loss := range losses {
		covers := func(m chatMessage) bool {
			said := announcedLoss.FindStringSubmatch(m.Text)
			if said == nil || said[1] != loss.to.machine || m.at.Before(loss.at.Add(-time.Minute)) {
				return false
			}
			limit, _ := brief.ParseDuration(said[2])
			return limit >= loss.lost
		}
		if !slices.ContainsFunc(n.pager.chat.aboutProblems(), covers) {
			n.fail("%s has lost %s, but the chat has:\n%s", loss.to, loss.lost, n.chatText())
		}
	}
}

func (n *night) chatText() (text string) {
	for _, m := range n.pager.chat.aboutProblems() {
		text += fmt.Sprintln(m)
	}
	return text
}

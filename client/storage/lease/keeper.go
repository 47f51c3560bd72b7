// Package lease keeps the writers of a volume from running while another node may have taken the volume over. It does
// the same for the instances of a task with stop_on_client_after.
//
// A Keeper renews the leases with the servers, and freezes the writers. It runs in a process of its own, so it needs
// neither the agent, nor Docker, nor the disk. The agent's Manager keeps that process running, and the runner away
// from frozen instances.
package lease

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/lease"
)

const (
	// tick is the longest that a writer runs after its machine has woken from a suspension.
	tick = 100 * time.Millisecond
	// dialTimeout allows for two lost packets.
	dialTimeout = 3500 * time.Millisecond
)

// Writers are the programs that can write to a volume. Each method returns quickly, and may be repeated.
type Writers interface {
	// Exist reports whether the search that Freeze uses finds a program with the volume, even one that only reads.
	Exist(volume string) bool
	Freeze(volume string)
	Thaw(volume string)
	// Kill ends the writers without letting them run.
	Kill(volume string)
	KillContainer(id string)
}

// KeeperConfig holds what a Keeper needs.
type KeeperConfig struct {
	Dir         string // for the Keeper's own files
	Credentials *identity.Credentials
	Dial        func(ctx context.Context, address string) (net.Conn, error)
	Writers     Writers
	// Uptime is the time since the machine has booted. It must count a suspension, and nobody may set it.
	Uptime func() time.Duration
	Log    hclog.Logger
}

// Status is what a Keeper tells the agent.
type Status struct {
	Version string `json:",omitempty"` // of the process
	// Until has the uptime at which each lease ends. The process that takes over needs it to go on without a freeze.
	Until  map[string]time.Duration `json:",omitempty"`
	Frozen []string                 `json:",omitempty"` // sorted
	// Waiting has those of Frozen that would go on with a lease. The others have been replaced.
	Waiting []string `json:",omitempty"`
	// Silent is how long ago the servers have last counted on the node, for all that it knows.
	Silent time.Duration `json:",omitempty"`
}

// News is what the agent tells a Keeper.
type News struct {
	Servers   []string // their addresses
	Connected bool     // the agent has a server with a leader
	// Limits has, by container, the Status.Silent at which it must be gone. nil keeps the earlier ones.
	Limits map[string]time.Duration
}

// Keeper is safe for concurrent use.
type Keeper struct {
	cfg     KeeperConfig
	changed signal.Broadcast // notified when there may be something to save, or a new address

	mu      sync.Mutex // guards the fields below
	latest  lease.Grant
	hints   []string // addresses of servers, from the agent
	volumes map[string]*volume
	node    volume                   // the lease of the node itself, which is granted unless it counts as down
	limits  map[string]time.Duration // see News
	saved   savedState               // what is on the disk
}

// volume is the state of one lease.
type volume struct {
	sent      map[string]time.Duration // by server: when the latest renewal that it has granted was sent
	inherited time.Duration            // see Status.Until
	// enforced is set once the lease has been valid, and the user of some volume has proved visible. Only then does the
	// Keeper promise to enforce it.
	enforced bool
	frozen   bool
	lookedAt time.Duration // when it last looked for a writer
}

// NewKeeper returns a Keeper that enforces what an earlier one has promised. before is the last Status of that one,
// if it has run since the boot.
func NewKeeper(cfg KeeperConfig, before Status) *Keeper {
	k := &Keeper{cfg: cfg, volumes: map[string]*volume{}, saved: load(cfg.Dir)}
	if k.saved.Member != k.member() { // The node has a new identity, or has followed its server into another cluster.
		k.saved = savedState{}
	}
	k.node = volume{sent: map[string]time.Duration{}, inherited: cfg.Uptime() - before.Silent + api.LeaseTerm}
	k.latest = lease.Grant{Version: k.saved.Version, Voters: k.saved.Voters, Addresses: k.saved.Addresses}
	for _, name := range k.saved.Enforced {
		// The writers may have been frozen since that status. Thawing those that aren't does no harm.
		k.volumes[name] = &volume{sent: map[string]time.Duration{}, inherited: before.Until[name], enforced: true,
			frozen: true}
	}
	k.enforce()
	return k
}

// Run renews and enforces the leases until ctx is done.
func (k *Keeper) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { k.keepSaved(ctx) })
	running.Go(func() { k.followServers(ctx) })
	for signal.Pause(ctx, tick) {
		k.enforce()
	}
}

// Exchange takes in the agent's news, and returns the status.
func (k *Keeper) Exchange(news News) Status {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(news.Servers) > 0 && !slices.Equal(k.hints, news.Servers) {
		k.hints = news.Servers
		k.changed.Notify()
	}
	k.enforceLimits() // After a suspension, the agent may not have noticed yet that its connection is dead.
	if news.Limits != nil {
		k.limits = news.Limits
	}
	if news.Connected {
		k.node.inherited = k.cfg.Uptime() + api.LeaseTerm
	}
	s := Status{Until: map[string]time.Duration{}, Silent: k.silent()}
	for _, name := range slices.Sorted(maps.Keys(k.volumes)) {
		s.Until[name] = k.until(k.volumes[name])
		if k.volumes[name].frozen {
			s.Frozen = append(s.Frozen, name)
			if k.latest.Volumes[name] != lease.Replaced {
				s.Waiting = append(s.Waiting, name)
			}
		}
	}
	return s
}

// until returns the uptime at which a lease ends. The caller must hold mu.
func (k *Keeper) until(v *volume) time.Duration {
	ends := make([]time.Duration, max(1, len(k.latest.Voters)))
	for i, id := range k.latest.Voters {
		if sent, ok := v.sent[id]; ok {
			ends[i] = sent + api.LeaseTerm
		}
	}
	slices.SortFunc(ends, func(a, b time.Duration) int { return cmp.Compare(b, a) })
	return max(v.inherited, ends[len(ends)/2])
}

// silent returns Status.Silent. The caller must hold mu.
func (k *Keeper) silent() time.Duration { return k.cfg.Uptime() + api.LeaseTerm - k.until(&k.node) }

// enforceLimits ends what the agent and Docker have failed to stop in time. The caller must hold mu.
func (k *Keeper) enforceLimits() {
	for id, limit := range k.limits {
		if k.silent() >= limit {
			k.cfg.Writers.KillContainer(id)
			delete(k.limits, id)
		}
	}
}

// enforce brings the writers in line with their leases. It freezes again and again, because Docker may have started
// another.
func (k *Keeper) enforce() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.enforceLimits()
	for name, v := range k.volumes {
		now := k.cfg.Uptime()
		valid := now < k.until(v)
		switch {
		case k.latest.Volumes[name] == lease.Replaced:
			v.frozen = true
			k.cfg.Writers.Kill(name)
		case v.enforced && !valid:
			k.cfg.Writers.Freeze(name)
			v.frozen = true
		case v.frozen && valid:
			k.cfg.Writers.Thaw(name)
			v.frozen = false
		case !v.enforced && valid && now-v.lookedAt >= lease.Interval/2:
			v.lookedAt = now
			v.enforced = len(k.saved.Enforced) > 0 || k.cfg.Writers.Exist(name)
			k.changed.Notify()
		}
	}
}

// note takes in a server's answer to a renewal.
func (k *Keeper) note(server string, sent time.Duration, g lease.Grant) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if g.Removed { // The agent would stop them too, but it may have exited along with its server.
		for name := range k.volumes {
			k.cfg.Writers.Kill(name)
		}
		return
	}
	defer k.changed.Notify()
	if !g.Version.Before(k.latest.Version) {
		k.latest = g
		k.adoptVolumes()
	}
	if !g.Down && g.Epoch == k.latest.Epoch {
		k.node.sent[server] = max(k.node.sent[server], sent)
	}
	for name, v := range k.volumes {
		if g.Volumes[name].Grants() && g.Epoch == k.latest.Epoch {
			v.sent[server] = max(v.sent[server], sent)
		}
	}
}

// adoptVolumes follows the latest answer in which volumes have a lease. The caller must hold mu.
func (k *Keeper) adoptVolumes() {
	for name, v := range k.volumes {
		if k.latest.Volumes[name] == "" {
			if v.frozen {
				k.cfg.Writers.Thaw(name)
			}
			delete(k.volumes, name)
		}
	}
	for name, verdict := range k.latest.Volumes {
		if k.volumes[name] == nil {
			k.volumes[name] = &volume{sent: map[string]time.Duration{}}
		}
		if verdict != lease.Offered { // The servers rely on it, even if the file that says so is lost.
			k.volumes[name].enforced = true
		}
	}
}

// followServers runs renewWith for each known address.
func (k *Keeper) followServers(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	stops := map[string]context.CancelFunc{}
	for ctx.Err() == nil {
		changed := k.changed.Wait()
		k.mu.Lock()
		addresses := slices.Concat(k.latest.Addresses, k.hints)
		k.mu.Unlock()
		for address, stop := range stops {
			if !slices.Contains(addresses, address) {
				stop()
				delete(stops, address)
			}
		}
		for _, address := range addresses {
			if stops[address] == nil {
				ctx, stop := context.WithCancel(ctx)
				stops[address] = stop
				running.Go(func() { k.renewWith(ctx, address) })
			}
		}
		signal.Wait(ctx, changed, time.Time{})
	}
}

func (k *Keeper) renewWith(ctx context.Context, address string) {
	for ctx.Err() == nil {
		err := k.renewUntilError(ctx, address)
		k.cfg.Log.Debug("failed to renew leases, retrying", "server", address, "error", err)
		signal.Pause(ctx, lease.Interval/2)
	}
}

func (k *Keeper) renewUntilError(ctx context.Context, address string) error {
	dial, cancel := context.WithTimeout(ctx, dialTimeout)
	raw, err := k.cfg.Dial(dial, address)
	cancel()
	if err != nil {
		return err
	}
	conn, err := lease.Connect(ctx, raw, k.cfg.Credentials)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	for {
		sent := k.cfg.Uptime()
		g, err := conn.Renew(k.renewal())
		if err != nil {
			return err
		}
		k.note(conn.Peer.ID, sent, g)
		if !signal.Pause(ctx, lease.Interval) {
			return ctx.Err()
		}
	}
}

func (k *Keeper) renewal() lease.Renewal {
	k.mu.Lock()
	defer k.mu.Unlock()
	r := lease.Renewal{Seen: k.latest.Version}
	for _, name := range k.saved.Enforced {
		if v := k.volumes[name]; v != nil && v.enforced {
			r.Enforced = append(r.Enforced, name)
		}
	}
	return r
}

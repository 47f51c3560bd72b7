// Package gossip uses memberlist to track cluster membership. Servers and clients share a single pool.
//
// Gossip is used to discover servers and to detect unresponsive agents within seconds. Because it can produce false
// positives, nothing is ever stopped or removed based on gossip alone.
//
// Members are named "role:ID" so that a server and a client on the same machine have distinct names. Each member
// carries up to 512 bytes of metadata (see encodeMeta). Members of other clusters are ignored, but an agent that has no
// cluster ID yet accepts members of any cluster.
//
// Run starts three goroutines in addition to memberlist's own. One publishes events (Pool.deliver), one broadcasts
// updates to this agent's metadata (Pool.announceChanges), and one keeps the agent connected to its peers
// (Pool.stayJoined).
package gossip

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"cube/api"
	"cube/internal/lib/budget"
	"cube/internal/model"
	"cube/internal/protocol/address"
	"cube/internal/protocol/seal"
)

// DefaultPort is the default gossip port, for TCP and UDP.
const DefaultPort = 5557

// Config configures a Pool.
type Config struct {
	Self      api.Member    // Role and ID are required; Status and GossipAddr are ignored
	Bind      string        // host:port for TCP and UDP; port 0 picks a free port
	Advertise string        // host:port advertised to other members; defaults to the bound address and port
	Addresses *address.Book // optional
	// Budget bounds the streams that have not shown a key yet. It is optional.
	Budget *budget.Budget
	// Keys returns the gossip keys, starting with the one to encrypt with. Without a key, the pool sends no messages.
	Keys        func() []*seal.Key
	KeysChanged func() <-chan struct{} // returns a channel that is closed when the keys change
	Joined      func() bool            // reports whether the agent belongs to a cluster that others can join
	// Transport overrides the network transport in tests. If set, Bind is ignored.
	Transport memberlist.NodeAwareTransport
	// SaveServers, if set, is called with the sorted gossip addresses of the other live servers whenever they change,
	// so that the agent can rejoin them after a restart. It is never called with an empty list.
	SaveServers func(servers []string)
	// Quiet reduces probe and gossip traffic. It is intended for agents that don't expect to have peers.
	Quiet  bool
	Logger hclog.Logger // nil disables logging
}

// Pool is an agent's view of the gossip membership. All methods are safe for concurrent use.
type Pool struct {
	log           hclog.Logger
	list          *memberlist.Memberlist
	addr          string
	role          api.Role
	incarnation   uint64 // creation time in Unix microseconds
	id            string
	table         *memberTable
	paths         *paths
	leaveMessages *memberlist.TransmitLimitedQueue
	events        chan model.MemberEvent

	saveServers func([]string) // can be nil
	transport   *filteredTransport
	keys        keyring
	keysChanged func() <-chan struct{}

	// mu guards the fields below. Never call into memberlist while holding mu: memberlist invokes the delegate with its
	// own lock held, and the delegate acquires mu.
	mu      sync.Mutex
	self    api.Member
	leaving bool
	changed chan struct{} // signaled when this agent's metadata changes; has a buffer of one

	leave     sync.Once
	joins     sync.WaitGroup // tracks in-flight join attempts
	conflicts rate.Sometimes // rate-limits warnings about conflicting members

	discoveryWarnings rate.Sometimes
}

// New opens the gossip port and creates a pool with this agent as its only member. If the port is in use, the error
// wraps syscall.EADDRINUSE. The caller must call Run or Close.
func New(c Config) (*Pool, error) {
	if !isValidName(c.Self.Role, c.Self.ID) {
		return nil, api.Errorf(api.CodeInvalid, "gossip configuration requires a role and an ID")
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	p := &Pool{
		log:         c.Logger,
		role:        c.Self.Role,
		incarnation: uint64(time.Now().UnixMicro()),
		id:          c.Self.ID,
		table:       newMemberTable(),
		paths:       newPaths(cmp.Or(c.Addresses, new(address.Book))),
		events:      make(chan model.MemberEvent),
		self:        c.Self,

		saveServers: c.SaveServers,
		keys:        c.Keys,
		keysChanged: c.KeysChanged,

		changed:   make(chan struct{}, 1),
		conflicts: rate.Sometimes{Interval: time.Minute},

		discoveryWarnings: rate.Sometimes{Interval: warnInterval},
	}
	if _, err := encodeMeta(p.self, p.incarnation); err != nil {
		return nil, err
	}
	cfg := p.memberlistConfig()
	if c.Quiet {
		cfg.ProbeInterval, cfg.GossipInterval = quietInterval, quietInterval
	}
	p.leaveMessages = &memberlist.TransmitLimitedQueue{NumNodes: p.table.countAlive, RetransmitMult: cfg.RetransmitMult}
	if err := advertise(cfg, c.Advertise); err != nil {
		return nil, err
	}
	inner := c.Transport
	if inner == nil {
		t, err := listen(c.Bind)
		if err != nil {
			return nil, err
		}
		inner = t
		if cfg.AdvertisePort == 0 {
			cfg.AdvertisePort = int(t.bound().Port())
		}
	}
	p.transport = newFilteredTransport(inner, c, p.table, p.paths, func() []string {
		if !c.Joined() {
			return nil
		}
		if p.role == api.RoleServer && p.paths.self.IsDetected() {
			return append([]string{selfPrefix + c.Self.RPCAddr}, p.Servers()...)
		}
		return append(p.Servers(), p.detours()...)
	})
	cfg.Transport = p.transport
	list, err := memberlist.Create(cfg)
	if err != nil {
		p.transport.Shutdown()
		return nil, fmt.Errorf("failed to start gossip: %w", err)
	}
	p.list = list
	p.addr = list.LocalNode().Address()
	return p, nil
}

// Addr returns the host:port advertised to other members.
func (p *Pool) Addr() string { return p.addr }

// Members returns all known members, sorted by name and ID with servers first. Failed members remain listed for a day,
// and departed members for ten minutes.
func (p *Pool) Members() []api.Member { return p.table.members(p.cluster()) }

// Servers returns the sorted RPC addresses of the live servers. Of a server's two addresses, it picks the one that is
// more likely to work from this machine.
func (p *Pool) Servers() (addrs []string) {
	for _, m := range p.table.servers(p.cluster()) {
		if best := p.paths.addressesOf(m)[0]; best != m.GossipAddr && m.ID != p.id {
			m.RPCAddr = address.WithHost(m.RPCAddr, address.Of(best).String())
		}
		addrs = append(addrs, m.RPCAddr)
	}
	slices.Sort(addrs)
	return addrs
}

// Events returns a channel that receives an event whenever a member, including this agent, joins, changes, fails or
// leaves. A slow reader may miss a member's intermediate states but always sees the latest one. The channel is closed
// when Run returns.
func (p *Pool) Events() <-chan model.MemberEvent { return p.events }

// Update modifies this agent's metadata, which Run then broadcasts asynchronously. f must not change ID or Role, or
// call back into the pool. If the result is too large, Update logs an error and discards the change.
func (p *Pool) Update(f func(self *api.Member)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := p.self
	f(&next)
	next.ID, next.Role = p.self.ID, p.self.Role
	if _, err := encodeMeta(next, p.incarnation); err != nil {
		p.log.Error("agent metadata is too long for gossip", "error", err)
		return
	}
	if next == p.self {
		return
	}
	p.self = next
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

func (p *Pool) isLeaving() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leaving
}

func (p *Pool) cluster() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.self.ClusterID
}

// Run delivers events, broadcasts updates, and keeps the agent connected. It retries the given addresses until it finds
// a peer, logging any that are unreachable. After that, it tries to reconnect to failed servers so that the pool
// recovers from network partitions. When ctx is done, Run leaves the pool, closes it and returns nil.
func (p *Pool) Run(ctx context.Context, join []string) error {
	g, gctx := errgroup.WithContext(ctx)
	g.Go(func() error { p.deliver(gctx); return nil })
	g.Go(func() error { p.announceChanges(gctx); return nil })
	g.Go(func() error { p.stayJoined(gctx, join); return nil })
	g.Wait() // the goroutines never return an error
	close(p.events)

	leaveCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*announceTimeout)
	defer cancel()
	if err := p.Leave(leaveCtx); err != nil {
		p.log.Debug("other members may see this agent as failed", "error", err)
	}
	return p.Close()
}

// deliver sends events to the Events channel and saves the server list whenever it changes.
func (p *Pool) deliver(ctx context.Context) {
	var saved []string
	for {
		serverChanged := false
		for {
			m, ok := p.table.next()
			if !ok {
				break
			}
			if otherCluster(p.cluster(), m.ClusterID) {
				continue
			}
			serverChanged = serverChanged || m.Role == api.RoleServer
			select {
			case p.events <- model.MemberEvent{Member: m}:
			case <-ctx.Done():
				return
			}
		}
		if serverChanged && p.saveServers != nil {
			if now := p.otherServers(); len(now) > 0 && !slices.Equal(now, saved) {
				p.saveServers(now)
				saved = now
			}
		}
		select {
		case <-p.table.wake:
		case <-ctx.Done():
			return
		}
	}
}

// otherServers returns the gossip addresses of the other live servers, sorted.
func (p *Pool) otherServers() []string {
	var out []string
	for _, m := range p.Members() {
		if isLiveServer(&m) && m.ID != p.id {
			out = append(out, p.gossipAddresses(m)...)
		}
	}
	slices.Sort(out)
	return slices.DeleteFunc(out, func(addr string) bool { return addr == p.addr })
}

// announceChanges broadcasts this agent's metadata whenever it changes.
func (p *Pool) announceChanges(ctx context.Context) {
	for {
		select {
		case <-p.changed:
			if p.isLeaving() {
				return
			}
			if err := p.list.UpdateNode(announceTimeout); err != nil {
				p.log.Debug("timed out broadcasting agent metadata, retrying", "error", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

// Close shuts down the pool and waits for in-flight joins. Unless Leave is called first, other members will consider
// this agent failed. Run calls Close automatically.
func (p *Pool) Close() error {
	err := p.list.Shutdown()
	p.joins.Wait()
	if err != nil {
		return fmt.Errorf("failed to stop gossip: %w", err)
	}
	return nil
}

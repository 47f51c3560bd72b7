package agent

import (
	"context"
	"net"
	"net/netip"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/config"
	"cube/agent/gossip"
	"cube/api"
	"cube/internal/lib/budget"
	"cube/internal/lib/signal"
	"cube/internal/protocol/address"
	"cube/internal/protocol/generation"
	"cube/internal/protocol/identity"
)

// inquiryDialTimeout limits how long an unreachable address delays the start of a machine that has moved. It allows for
// two lost packets.
const inquiryDialTimeout = 3500 * time.Millisecond

// copyInquiry asks the servers whether this machine is a copy. It is one if they know a machine that has the same
// identity, another address and a newer generation.
type copyInquiry struct {
	callers  sync.Map // the addresses of servers that have asked this one, as netip.Addr
	answered bool     // a server has answered in the last round
}

// queryServers queries every server that it can find, once for each role. It records each answer in that role's
// generation counter, and returns the set of statuses. waiting tells the servers that the machine already knows that it
// is a copy.
func (q *copyInquiry) queryServers(ctx context.Context, cfg config.Config, roles []checkedRole,
	waiting bool) map[generation.Status]bool {
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, inquiryDialTimeout)
		defer cancel()
		return cfg.Network.Dial(ctx, addr)
	}
	var (
		all   sync.WaitGroup
		asked sync.Map
		mu    sync.Mutex
		found = map[generation.Status]bool{} // guarded by mu
	)
	queryAllRoles := func(addr string) {
		if _, again := asked.LoadOrStore(addr, true); again {
			return
		}
		for _, r := range roles {
			all.Go(func() {
				status := r.query(ctx, dial, addr, waiting)
				if status == "" {
					return
				}
				mu.Lock()
				defer mu.Unlock()
				found[status] = true
			})
		}
	}
	for _, member := range q.gossipAddresses(cfg, roles) {
		all.Go(func() {
			for _, ip := range gossip.Resolve(ctx, []string{member}) {
				queryAllRoles(netip.AddrPortFrom(ip, config.DefaultRPCPort).String())
			}
			for _, addr := range gossip.ServersKnownTo(ctx, dial, member) {
				queryAllRoles(addr)
			}
		})
	}
	all.Wait()
	q.answered = len(found) > 0
	return found
}

// query returns "" if the server doesn't answer.
func (r checkedRole) query(ctx context.Context, dial func(context.Context, string) (net.Conn, error), addr string,
	waiting bool) generation.Status {
	conn, err := dial(ctx, addr)
	if err != nil {
		return ""
	}
	answer, err := r.Query(waiting).Ask(ctx, conn, r.credentials)
	if err != nil {
		return ""
	}
	r.Note(answer)
	return answer.Status
}

// gossipAddresses returns the addresses at which there may be members. It includes this machine's previous addresses:
// if the machine is a copy, its original may be the only server. If it has only moved, those addresses time out. So
// they are left out once a server has answered.
func (q *copyInquiry) gossipAddresses(cfg config.Config, roles []checkedRole) []string {
	addresses := append([]string(nil), cfg.Join...)
	add := func(ip netip.Addr) {
		if ip.IsValid() {
			addresses = append(addresses, ip.String())
		}
	}
	for _, r := range roles {
		dir := filepath.Join(cfg.DataDir, string(r.role))
		cache := peerCache{path: filepath.Join(dir, serversFile)}
		addresses = append(addresses, cache.load()...)
		if q.answered {
			continue
		}
		add(r.Former())
		if original := r.Original(); original != nil {
			add(original.Address)
		}
		add(address.Load(dir).Own)
		add(address.Load(dir).External)
	}
	for ip := range q.callers.Range {
		add(ip.(netip.Addr))
	}
	return addresses
}

// answerOthers answers queries from this server's table until stop is called. Servers that have all moved would
// otherwise wait for each other.
func (q *copyInquiry) answerOthers(ctx context.Context, cfg config.Config,
	credentials *identity.Credentials) (stop func(), err error) {
	listener, _, err := listen(cfg.Network, cfg.Bind, config.DefaultRPCPort, false)
	if err != nil {
		return nil, err
	}
	listener = newBudgets(hclog.NewNullLogger()).strangers.Listener(listener)
	ctx, cancel := context.WithCancel(ctx)
	table := generation.OpenTable(filepath.Join(cfg.DataDir, string(api.RoleServer)), cfg.NoSync)
	acceptor := identity.NewAcceptor(credentials)
	var serving sync.WaitGroup
	serving.Go(func() {
		for ctx.Err() == nil {
			raw, err := listener.Accept()
			if err != nil {
				signal.Pause(ctx, checkInterval)
				continue
			}
			serving.Go(func() {
				if conn, err := acceptor.Accept(budget.Of(raw).Context(ctx), raw); err == nil {
					q.answer(ctx, conn, credentials, table)
				}
			})
		}
	})
	return func() {
		cancel()
		listener.Close()
		serving.Wait()
	}, nil
}

func (q *copyInquiry) answer(ctx context.Context, conn *identity.Conn, own *identity.Credentials,
	table *generation.Table) {
	key := generation.KeyOf(conn.Peer)
	wrongProtocol := conn.Protocol != identity.ProtocolGeneration
	if wrongProtocol || key == generation.KeyOf(own.Self()) {
		conn.Close()
		return
	}
	if err := generation.VerifyServer(own, conn.Peer); err != nil {
		conn.Close()
		return
	}
	q.callers.Store(address.Of(conn.RemoteAddr().String()), true)
	generation.Serve(ctx, conn, func(query generation.Query) generation.Answer {
		answer := table.Judge(key, query.Claim)
		// This server has not started Raft yet, so its table may be out of date.
		if answer.Status == generation.NoObjection {
			answer.Status = generation.Leaderless
		}
		return answer
	})
}

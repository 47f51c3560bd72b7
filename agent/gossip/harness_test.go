package gossip

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"cube/api"
	"cube/internal/protocol/seal"
	"cube/internal/test/memnet"
	"cube/internal/test/waittest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const seed = 42

// convergence is how long an update may take to reach every member. A member that misses a broadcast has to wait for a
// state sync with a random peer, which may have missed it too.
const convergence = 20 * exchangeInterval

// world returns a network with latency and some packet loss.
func world(t *testing.T) *memnet.Network {
	n := memnet.New(seed)
	n.SetLatency(time.Millisecond, time.Millisecond)
	n.SetLoss(0.01)
	t.Cleanup(n.Close)
	return n
}

// agent is a pool that runs on its own host.
type agent struct {
	*Pool
	ip   string
	logs *logs
	stop func() // cancels Run and waits for it
}

type logs struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logs) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *logs) count(s string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.b.String(), s)
}

func server(i int) api.Member {
	return api.Member{Role: api.RoleServer, ID: fmt.Sprintf("s%d", i), Name: fmt.Sprintf("host%d", i),
		RPCAddr: fmt.Sprintf("10.0.0.%d:5556", i), Expect: 3}
}

func client(i int) api.Member {
	return api.Member{Role: api.RoleClient, ID: fmt.Sprintf("n%d", i), Name: fmt.Sprintf("host%d", i)}
}

func start(t *testing.T, n *memnet.Network, ip string, self api.Member, join ...string) *agent {
	t.Helper()
	return startWith(t, n, ip, Config{Self: self}, join...)
}

func testKeys() []*seal.Key {
	key, _ := seal.ParseKey(make([]byte, seal.KeySize))
	return []*seal.Key{key}
}

// withKey gives c the key that most tests share, unless it has its own.
func withKey(c Config) Config {
	if c.Keys == nil {
		keys := testKeys()
		c.Keys = func() []*seal.Key { return keys }
	}
	c.KeysChanged = func() <-chan struct{} { return nil }
	c.Joined = func() bool { return true }
	return c
}

// startWith starts an agent with the given configuration, overriding its logger.
func startWith(t *testing.T, n *memnet.Network, ip string, c Config, join ...string) *agent {
	t.Helper()
	a := &agent{ip: ip, logs: &logs{}}
	var err error
	if c.Transport == nil {
		c.Transport, err = n.Host(ip).Transport(":5557")
		if err != nil {
			t.Fatal(err)
		}
	}
	c.Logger = hclog.New(&hclog.LoggerOptions{Output: a.logs, Level: hclog.Info})
	a.Pool, err = New(withKey(c))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- a.Run(ctx, join) }()
	a.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run of %s: %v", c.Self.ID, err)
		}
	})
	t.Cleanup(a.stop)
	return a
}

// cluster starts servers s1, s2, ... at 10.0.0.1 and up, and then clients n1, n2, ... at the next addresses.
func cluster(t *testing.T, n *memnet.Network, servers, clients int) (all []*agent) {
	t.Helper()
	for i := range servers + clients {
		self := server(i + 1)
		if i >= servers {
			self = client(i + 1 - servers)
		}
		all = append(all, start(t, n, fmt.Sprintf("10.0.0.%d", i+1), self, "10.0.0.1"))
	}
	for _, a := range all {
		await(t, convergence, a.ip+" sees all members", func() bool { return len(a.alive()) == len(all) })
	}
	return all
}

func (a *agent) alive() (ids []string) {
	for _, m := range a.Members() {
		if m.Status == api.MemberAlive {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func (a *agent) status(id string) api.MemberStatus {
	for _, m := range a.Members() {
		if m.ID == id {
			return m.Status
		}
	}
	return ""
}

// await polls f in virtual time and returns how long it took.
func await(t *testing.T, timeout time.Duration, what string, f func() bool) time.Duration {
	t.Helper()
	return waittest.Until(t, fmt.Sprintf("%s (seed %d)", what, seed), timeout, f)
}

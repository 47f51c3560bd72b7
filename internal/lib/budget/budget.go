// Package budget bounds the memory that the connections on an open port make a process hold.
//
// Each connection has an Account, to which its owner charges an estimate of the bytes that it holds. Nobody is refused.
// Once the accounts add up to more than the limit, the Budget closes the connections of the heaviest senders. So
// one address, such as a CDN's or an office's, can carry many visitors as long as nobody else needs the memory.
package budget

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Kind is what a connection is doing. Each kind can use the whole budget, but only its own part is guaranteed. So a
// flood of one kind doesn't affect the other kinds, even if it comes from so many addresses that each looks harmless.
type Kind int

// The kinds of connection.
const (
	Waiting   Kind = iota // for a handshake or a request, or until a refusal has been read
	Request               // has a request that a program is serving
	WebSocket             // or another protocol that it has switched to
	Exposed               // leads to an exposed port
)

// parts has the eighths of the budget that each kind keeps.
var parts = [...]int64{Waiting: 1, Request: 2, WebSocket: 4, Exposed: 1}

// Config configures a Budget. Its functions are optional, and must not use the Budget.
type Config struct {
	Limit int64 // in bytes
	// PerSender keeps one sender from taking the whole budget of a large machine. It limits the sum of two amounts: all
	// bytes of the sender's Waiting connections, and the bytes above smallBytes of each other connection. It doesn't
	// apply to trusted addresses and members. With 0, there is no such limit.
	PerSender int64
	// FileShare is the part of the process's open file limit that the connections may use, between 0 and 1. Limit is
	// divided by that number of files, and each socket costs at least the result. With 0, sockets are free.
	FileShare float64
	// Trusted reports whether an address carries the requests of many, such as a load balancer's. Those are shed last.
	Trusted func(netip.Addr) bool
	// Members returns the addresses of the cluster's machines. The first memberBytes of each are never shed, and don't
	// count. The bytes above that do count, because a machine also relays traffic for strangers and containers.
	Members func() []netip.Addr
	// OnShed is called after connections were closed.
	OnShed func(Report)
}

// Report describes one round of shedding.
type Report struct {
	Closed   int        // connections
	Served   int        // those of them that were not Waiting
	Heaviest netip.Addr // the sender that lost the most bytes
}

// Budget is safe for concurrent use, and so are its accounts.
type Budget struct {
	config  Config
	held    atomic.Int64 // by all accounts
	spared  atomic.Int64 // the members' part of that, as of the latest shedding
	created time.Time
	paidAt  atomic.Int64 // the time since created at which the debt ends; see addDebt

	mu      sync.Mutex             // comes before Account.mu
	senders map[netip.Addr]*sender // by Network
}

// New returns an empty Budget.
func New(config Config) *Budget {
	return &Budget{config: config, created: time.Now(), senders: map[netip.Addr]*sender{}}
}

// Limit returns Config.Limit.
func (b *Budget) Limit() int64 { return b.config.Limit }

// Held returns the bytes that all accounts hold together.
func (b *Budget) Held() int64 { return b.held.Load() }

// Account holds the charges of one connection. After Close, or once it has been shed, it ignores further ones.
type Account struct {
	budget      *Budget
	address     netip.Addr
	sender      *sender
	abort       func()
	socketBytes int64

	mu      sync.Mutex
	bytes   int64
	peak    int64 // of bytes, at the calls of Pace
	sockets int64
	kind    Kind
	since   time.Time // when it got its kind
	closed  bool
}

// Open returns a Waiting account with one socket. The caller must close it.
//
// To shed the connection, the Budget calls abort, which must make it release its memory soon. Any charge to any account
// may do that, so abort must not block, nor take a lock that is held during a charge.
func (b *Budget) Open(from netip.Addr, abort func()) *Account {
	a := &Account{budget: b, address: from.Unmap().WithZone(""), abort: abort, socketBytes: b.socketBytes(),
		sockets: 1, since: time.Now()}
	b.mu.Lock()
	defer b.mu.Unlock()
	a.sender = b.senders[Network(a.address)]
	if a.sender == nil {
		a.sender = &sender{accounts: map[*Account]bool{}}
		b.senders[Network(a.address)] = a.sender
	}
	a.sender.accounts[a] = true
	b.held.Add(a.weight())
	return a
}

// socketBytes asks the kernel each time, because the limit can be raised while the process runs.
func (b *Budget) socketBytes() int64 {
	if b.config.FileShare == 0 {
		return 0
	}
	files := syscall.Rlimit{Cur: 1024}
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) // It only fails for a bad pointer.
	return int64(float64(b.config.Limit) / (b.config.FileShare * float64(files.Cur)))
}

// weight returns what the account takes of the budget. a.mu must be held.
func (a *Account) weight() int64 {
	if a.closed {
		return 0
	}
	return max(a.bytes, a.sockets*a.socketBytes)
}

// Add charges n more bytes, or fewer if n is negative. It may shed connections, including this one.
func (a *Account) Add(n int64) { a.change(n, 0) }

// AddSockets is like Add, for the sockets that were opened on behalf of the connection.
func (a *Account) AddSockets(n int64) { a.change(0, n) }

func (a *Account) change(bytes, sockets int64) {
	a.update(func() {
		a.bytes += bytes
		a.sockets += sockets
	})
	if bytes > 0 || sockets > 0 {
		a.budget.enforce(a)
	}
}

// update makes a change, and keeps the totals in step.
func (a *Account) update(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	weight, unusual := a.weight(), a.unusual()
	change()
	a.budget.held.Add(a.weight() - weight)
	a.sender.unusual.Add(a.unusual() - unusual)
}

// SetKind says what the connection is doing from now on.
func (a *Account) SetKind(k Kind) {
	a.update(func() {
		a.kind = k
		a.since = time.Now()
	})
}

// Close ends the account. It can be called more than once.
func (a *Account) Close() {
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	a.budget.remove(a)
}

// remove ends an account. b.mu must be held.
func (b *Budget) remove(a *Account) {
	if !a.sender.accounts[a] {
		return
	}
	delete(a.sender.accounts, a)
	if len(a.sender.accounts) == 0 {
		delete(b.senders, Network(a.address))
	}
	a.update(func() { a.closed = true })
}

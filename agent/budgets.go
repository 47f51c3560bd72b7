package agent

import (
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"

	"cube/agent/gossip"
	"cube/internal/lib/budget"
	"cube/internal/lib/sysmem"
	"cube/internal/protocol/address"
)

// The machine's memory is divided by these to get what connections may hold. With garbage, they can take three times as
// much; see tuneGC in package command.
const (
	strangersDivisor = 96 // about 200 handshakes for each GiB
	signedInDivisor  = 32 // about 700 open requests for each GiB
)

// bytesPerStranger is enough for 300 machines that join from behind one address at once.
const bytesPerStranger = 16 << 20

// budgets limit the memory that the connections to an agent's ports may hold. The connections of authenticated members
// don't count.
type budgets struct {
	strangers *budget.Budget // until a connection has shown a certificate, a gossip key or a token
	signedIn  *budget.Budget // after a token
	pool      atomic.Pointer[gossip.Pool]
}

func newBudgets(logger hclog.Logger) *budgets {
	b, memory := &budgets{}, sysmem.Limit()
	b.strangers = budget.New(budget.Config{Limit: memory / strangersDivisor, PerSender: bytesPerStranger,
		FileShare: 0.5, Members: b.members,
		OnShed: logShedding(logger, "closed connections without credentials, because they held too much memory")})
	b.signedIn = budget.New(budget.Config{Limit: memory / signedInDivisor,
		OnShed: logShedding(logger, "closed connections of signed-in callers, because they held too much memory")})
	return b
}

// members returns the addresses of the cluster's machines. This one also calls itself from 127.0.0.1.
func (b *budgets) members() []netip.Addr {
	addresses := []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	pool := b.pool.Load()
	if pool == nil {
		return addresses
	}
	for _, m := range pool.Members() {
		addresses = append(addresses, address.Of(m.GossipAddr))
		if m.ExternalAddress != "" {
			addresses = append(addresses, address.Of(m.ExternalAddress))
		}
	}
	return addresses
}

func logShedding(logger hclog.Logger, message string) func(budget.Report) {
	logging := rate.Sometimes{Interval: time.Minute}
	return func(r budget.Report) {
		logging.Do(func() { logger.Warn(message, "connections", r.Closed, "heaviest", r.Heaviest) })
	}
}

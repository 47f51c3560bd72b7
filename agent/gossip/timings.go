package gossip

import (
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/memberlist"

	"cube/internal/protocol/seal"
)

// Timings for a local network with up to a few thousand members.
const (
	// probeInterval is how often each member sends a probe. A suspect member has at least 4 intervals to respond, so
	// small pools detect failures within seconds.
	probeInterval = 500 * time.Millisecond
	probeTimeout  = 250 * time.Millisecond
	// suspicionMaxMult extends the suspicion timeout when no other member confirms the failure. The timeout grows with
	// the logarithm of the pool's size: from 2s (8s unconfirmed) with 10 members to 7.4s (30s) with 5,000.
	suspicionMaxMult = 4
	// fanout is the most packets of broadcasts that a member sends every 200ms, which comes to 110 kB/s. It doesn't
	// change how often a broadcast is repeated, only how fast the queue drains. That matters because memberlist sends
	// long messages first, so news of a failure waits behind the announcements of new members.
	fanout = 16
	// streamTimeout is the timeout for dials and state exchanges. The sum of streamTimeout and resolveTimeout is under
	// 5s, so failed joins are reported quickly.
	streamTimeout  = 3 * time.Second
	resolveTimeout = 1500 * time.Millisecond
	// exchangeInterval is the interval between full state syncs (push/pull), which compensate for lost broadcasts.
	// memberlist scales it up in pools with more than 32 members.
	exchangeInterval = 15 * time.Second
	// quietInterval is the probe and gossip interval when Config.Quiet is set.
	quietInterval = 5 * time.Second
	// reclaimAfter is how long a failed member must wait before it can rejoin from another address.
	reclaimAfter = 30 * time.Second
	// announceTimeout is the timeout for broadcasting a metadata update or a leave message.
	announceTimeout = time.Second
)

// memberlistConfig returns the memberlist configuration with the transport left unset.
func (p *Pool) memberlistConfig() *memberlist.Config {
	cfg := memberlist.DefaultLANConfig()
	cfg.Name = memberName(p.self)
	cfg.BindPort = DefaultPort
	cfg.AdvertisePort = 0
	cfg.ProbeInterval = probeInterval
	cfg.ProbeTimeout = probeTimeout
	cfg.SuspicionMaxTimeoutMult = suspicionMaxMult
	cfg.GossipNodes = fanout
	cfg.TCPTimeout = streamTimeout
	cfg.PushPullInterval = exchangeInterval
	cfg.DeadNodeReclaimTime = reclaimAfter
	// Compression would account for a third of the CPU time spent on gossip, which isn't worth it on a LAN.
	cfg.EnableCompression = false
	cfg.UDPBufferSize -= seal.Overhead
	cfg.Logger = p.log.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug})
	d := &delegate{p}
	cfg.Delegate = d
	cfg.Events = d
	cfg.Alive = d
	cfg.Merge = d
	cfg.Conflict = d
	return cfg
}

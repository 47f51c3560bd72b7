package edge

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	ossignal "os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"cube/client/driver/netns"
	"cube/client/network/edge/stream"
	"cube/client/network/edge/table"
	"cube/client/network/edge/vip"
	"cube/client/network/edge/web"
	"cube/internal/lib/background"
	"cube/internal/lib/budget"
	"cube/internal/lib/signal"
	"cube/internal/lib/sysmem"
	"cube/internal/lib/version"
	"cube/internal/model"
	"cube/internal/protocol/address"
	"cube/internal/protocol/rpc"
)

const (
	// unusedSocketTimeout is how long an inherited socket is kept in case an exposed port still needs it.
	unusedSocketTimeout = 10 * time.Second
)

// process is the state of the edge process. Goroutines that aren't tracked by the serving wait group run until the
// process exits.
type process struct {
	log     hclog.Logger
	table   *table.Table
	sockets *sockets
	budget  *budget.Budget
	streams *stream.Proxy
	web     *web.Proxy    // nil unless this is an edge node
	names   *serviceNames // nil if service names are not available
	network atomic.Pointer[networkState]
	serving sync.WaitGroup

	accepting         context.Context // canceled when the process is replaced or stopped
	ownSocket         os.FileInfo
	socketFileChanged signal.Broadcast
	watchers          atomic.Int32    // agents that receive the status
	stopped           context.Context // see stopContext

	mu    sync.Mutex // guards fixed.Sequence
	fixed status     // the parts of the status that are determined at startup
}

// Serve is the main function of the edge process, and returns its exit code. It relies on the descriptors that a
// Supervisor passes to it. The caller must exit when it returns.
func Serve() int {
	var in startup
	if err := readStartup(&in); err != nil {
		fmt.Fprintln(os.Stderr, "Error: only the agent can start the edge process. See 'cube node edge -h'")
		return 1
	}
	ossignal.Ignore(unix.SIGPIPE, unix.SIGHUP)
	_ = os.WriteFile("/proc/self/comm", []byte("cube-edge"), 0) // otherwise, top shows "exe"
	memory := sysmem.Limit()
	guard := newMemoryGuard(memory)
	go guard.run(context.Background())
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) // keep private keys out of core dumps
	log := background.NewLog(boundedLog{os.Stderr})
	defer log.Flush()
	logger := hclog.New(&hclog.LoggerOptions{
		Name:       "edge",
		Level:      hclog.LevelFromString(in.Settings.LogLevel),
		JSONFormat: in.Settings.LogJSON,
		Output:     log,
	})
	p := &process{
		log:     logger,
		table:   table.New(in.Settings.Ingress.Enabled),
		sockets: inheritSockets(in.Sockets),
		fixed:   status{Settings: in.Settings, Build: in.Build},
	}
	p.budget = p.newBudget(memory, guard)
	p.table.IPOptions = vip.RecipientOption
	stopped, stop := stopContext(in.Settings.Dev)
	defer stop()
	p.stopped = stopped
	accepting, stopAccepting := context.WithCancel(context.Background())
	defer stopAccepting()
	p.accepting = accepting
	if err := p.start(accepting, &in); err != nil {
		p.log.Error("failed to start", "error", err)
		fmt.Print(err)
		return 1
	}
	p.log.Info("started", "pid", os.Getpid(), "version", version.Number, "uid", os.Getuid())
	fmt.Print(readyMessage)
	os.Stdout.Close()
	p.runUntilExit(stopped, stopAccepting)
	return 0
}

// readStartup enters the working directory, and reads the agent's startup message.
func readStartup(in *startup) error {
	if err := unix.Fchdir(dirFD); err != nil {
		return err
	}
	if err := os.Chdir(workDir); err != nil {
		return err
	}
	return json.NewDecoder(os.Stdin).Decode(in)
}

// start begins accepting traffic. The steps that can fail come first, so that a failure doesn't affect the previous
// process.
func (p *process) start(ctx context.Context, in *startup) error {
	control, err := p.listenControl()
	if err != nil {
		return err
	}
	ingress := in.Settings.Ingress
	p.streams = stream.New(stream.Config{Table: p.table, Budget: p.budget, Logger: p.log,
		Hides:     func(caller netip.Addr, s *model.Service) bool { return p.network.Load().hides(caller, s) },
		CallsFrom: p.callsFrom})
	if ingress.Enabled {
		p.web = web.New(web.Config{Table: p.table, Budget: p.budget, Logger: p.log, HTTPSPort: ingress.HTTPSPort,
			TrustedProxies: ingress.TrustedProxies, Apparent: p.streams.Apparent})
	}
	_ = p.setNetwork(in.Table.network()) // There are no rules to update yet.
	p.apply(in.Table.Update)
	if err := p.serveNames(ctx, in.Block); err != nil {
		if in.RequireNames {
			return err
		}
		p.log.Warn("service discovery is unavailable", "error", err)
		p.fixed.NamesError = string(describeNamesError(err))
	}
	if ingress.Enabled {
		if err := p.serveIngress(ctx, ingress, in.Sockets); err != nil {
			return err
		}
	}
	time.AfterFunc(unusedSocketTimeout, p.sockets.closeUnused)
	go p.serveControl(control)
	return nil
}

// listenControl listens on the socket that the agent has bound. The kernel's peer credentials identify the process that
// called listen, so the agent can get our PID without having to trust us.
func (p *process) listenControl() (_ *net.UnixListener, err error) {
	p.ownSocket, err = os.Stat("../" + nextSocketFile)
	if err != nil {
		return nil, err
	}
	if err := unix.Listen(controlFD, unix.SOMAXCONN); err != nil {
		return nil, err
	}
	f := os.NewFile(controlFD, socketFile)
	defer f.Close()
	l, err := net.FileListener(f)
	if err != nil {
		return nil, err
	}
	return l.(*net.UnixListener), nil
}

func (p *process) serveNames(ctx context.Context, prefix netip.Prefix) (err error) {
	if !prefix.IsValid() {
		return nil
	}
	block := vip.NewBlock(prefix, p.fixed.Settings.Network)
	p.names, err = listenNames(namesConfig{Block: block, Table: p.table, Streams: p.streams, Sockets: p.sockets,
		Logger: p.log, Network: p.network.Load})
	if err != nil {
		return err
	}
	p.fixed.DNS = block.DNS()
	p.serving.Go(func() { p.names.run(ctx) })
	return nil
}

func (p *process) serveIngress(ctx context.Context, in IngressSettings, keys []string) error {
	var proxyFrom []netip.Prefix
	if in.ProxyProtocol {
		proxyFrom = in.TrustedProxies
	}
	servers := map[string]func(net.Listener) error{schemeHTTP: p.web.Serve, schemeHTTPS: p.web.ServeTLS}
	for _, key := range keys {
		scheme, address, _ := strings.Cut(key, " tcp ")
		if servers[scheme] == nil {
			continue
		}
		l, err := p.sockets.Listen(scheme, "tcp", address)
		if err != nil {
			return err
		}
		if in.ProxyProtocol {
			l = stream.AcceptProxyHeader(l, proxyFrom)
		}
		go func() {
			if err := servers[scheme](l); ctx.Err() == nil {
				p.log.Error("listener failed, exiting so that the agent restarts the process", "error", err)
				os.Exit(1)
			}
		}()
	}
	p.serving.Go(func() {
		p.streams.Expose(ctx, stream.ExposeConfig{Sockets: p.sockets, Bind: in.Bind, ProxyFrom: proxyFrom})
	})
	return nil
}

// setNetwork returns once the proxy and the rules know the members.
func (p *process) setNetwork(n *networkState) error {
	p.network.Store(n)
	p.streams.SetCallers(n.callers())
	if p.names == nil {
		return nil
	}
	return p.names.reconcile()
}

// apply applies a routing update. A nil update is ignored.
func (p *process) apply(u *rpc.RoutingUpdate) {
	if u != nil {
		p.table.Apply(u)
		p.streams.Enforce()
	}
	if p.web != nil {
		p.web.SetReady(p.table.Ingress().Version != 0) // without an ingress, every route would return 404
	}
}

// callsFrom implements stream.Config.CallsFrom.
func (p *process) callsFrom(dialed netip.Addr) netip.Addr {
	if dialed == p.network.Load().Machine {
		return dialed
	}
	source := netns.DefaultSource(dialed)
	if source == dialed || address.IsPublic(dialed) { // such as a floating IP
		return source
	}
	return netip.Addr{}
}

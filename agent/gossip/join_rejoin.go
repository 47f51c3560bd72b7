package gossip

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"cube/api"
	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
	"cube/internal/protocol/address"
)

const (
	// minRetryDelay and maxRetryDelay bound the exponential backoff between join attempts while the agent has no peers.
	minRetryDelay = 500 * time.Millisecond
	maxRetryDelay = 10 * time.Second
	// rejoinInterval is how often to try reconnecting to failed servers. Jitter is added so that clients don't all
	// retry at once.
	rejoinInterval = 30 * time.Second
	// lostServerInterval is used instead of rejoinInterval on servers. It is shorter because there are only a few
	// servers, and they need each other for quorum.
	lostServerInterval = 5 * time.Second
	// headStart is how long a new client waits for one address before it tries the others too.
	headStart = time.Second
	// warnInterval is the minimum interval between warnings about failed joins.
	warnInterval = 30 * time.Second
)

// joinError records a failed attempt to join an address.
type joinError struct {
	addr string
	err  error
}

func (u joinError) String() string {
	return fmt.Sprintf("cannot reach %s: %s", u.addr, rootCause(u.err))
}

// Join contacts all addresses in parallel, once each, and returns how many responded. The default port is 5557. Host
// names are expanded to all of their IP addresses. If no agent responds, Join returns a CodeUnavailable error.
func (p *Pool) Join(ctx context.Context, addrs []string) (int, error) {
	targets, failed := resolve(ctx, addrs)
	n, more := p.joinAll(ctx, targets)
	failed = append(failed, more...)
	if n > 0 || len(failed) == 0 {
		return n, nil
	}
	var b strings.Builder
	for i, f := range failed {
		if i > 0 {
			b.WriteString("; ")
		}
		b.WriteString(f.String())
	}
	return 0, api.Errorf(api.CodeUnavailable, "%s", b.String())
}

// stayJoined joins the cluster and then keeps trying to reconnect to failed servers until ctx is done.
func (p *Pool) stayJoined(ctx context.Context, join []string) {
	retry := minRetryDelay
	warnings := rate.Sometimes{Interval: warnInterval}
	wasAlone := true
	for !p.isLeaving() {
		keysChanged := p.keysChanged()
		p.table.reap(time.Now())
		reached, failed := p.rejoin(ctx, join)
		if ctx.Err() != nil {
			return
		}
		alone := p.isAlone()
		if alone {
			p.warnRetrying(&warnings, failed)
		} else {
			for _, f := range failed {
				p.log.Debug(f.String())
			}
		}
		foundOthers := wasAlone && !alone
		if foundOthers && reached > 0 {
			p.log.Info("joined the cluster", "members", p.list.NumMembers())
		}
		wasAlone = alone

		wait := rejoinInterval
		switch {
		case alone && len(join) > 0:
			wait = retry
			if len(p.keys()) > 0 {
				retry = backoff.Next(minRetryDelay, maxRetryDelay, retry)
			}
		case p.role == api.RoleServer && p.hasFailedServer():
			wait, retry = lostServerInterval, minRetryDelay
		default:
			retry = minRetryDelay
		}
		wait = wait/2 + rand.N(wait) // add jitter of +/-50%
		if !signal.Wait(ctx, keysChanged, time.Now().Add(wait)) {
			return
		}
	}
}

// warnRetrying logs the failures, unless it has logged failures recently.
func (p *Pool) warnRetrying(throttle *rate.Sometimes, failed []joinError) {
	if len(failed) == 0 {
		return
	}
	throttle.Do(func() {
		for _, f := range failed {
			p.log.Warn(f.String() + ", retrying")
		}
	})
}

// rejoin tries to join all failed servers and the configured addresses, skipping members that are already alive.
func (p *Pool) rejoin(ctx context.Context, join []string) (int, []joinError) {
	if len(p.keys()) == 0 {
		return 0, nil
	}
	targets, failed := resolve(ctx, join)
	joinTargets := p.joinAll
	if p.role == api.RoleClient && p.isAlone() {
		joinTargets = p.joinOneFirst
	}
	n, more := joinTargets(ctx, p.unjoined(targets))
	return n, append(failed, more...)
}

// unjoined returns the given addresses and those of failed servers, except for the addresses of live members.
func (p *Pool) unjoined(addrs []string) []string {
	targets := slices.Clone(addrs)
	alive := map[string]bool{p.addr: true}
	for _, m := range p.Members() {
		switch {
		case m.Status == api.MemberAlive:
			for _, addr := range p.gossipAddresses(m) {
				alive[addr] = true
			}
		case m.Status == api.MemberFailed && m.Role == api.RoleServer:
			targets = append(targets, p.gossipAddresses(m)...)
		}
	}
	slices.Sort(targets)
	return slices.DeleteFunc(slices.Compact(targets), func(t string) bool { return alive[t] })
}

// joinOneFirst is like joinAll, but gives one random target a head start. It then skips the members that this target
// has reported as alive. Each exchange carries the whole member list, so many clients that start at once must not all
// ask every server.
func (p *Pool) joinOneFirst(ctx context.Context, targets []string) (reached int, failed []joinError) {
	if len(targets) == 0 {
		return 0, nil
	}
	first := targets[rand.N(len(targets))]
	done := make(chan struct{})
	go func() {
		defer close(done)
		reached, failed = p.joinAll(ctx, []string{first})
	}()
	var others []string
	if signal.Wait(ctx, done, time.Now().Add(headStart)) {
		others = slices.DeleteFunc(p.unjoined(targets), func(t string) bool { return t == first })
	}
	n, more := p.joinAll(ctx, others)
	<-done
	return reached + n, append(failed, more...)
}

// hasFailedServer reports whether any server has failed.
func (p *Pool) hasFailedServer() bool {
	return slices.ContainsFunc(p.Members(), func(m api.Member) bool {
		return m.Role == api.RoleServer && m.Status == api.MemberFailed
	})
}

func (p *Pool) isAlone() bool { return p.list.NumMembers() <= 1 }

// joinAll exchanges state with all targets concurrently and returns how many responded. It returns early if ctx is
// done. Close waits for any outstanding attempts, which time out after streamTimeout.
func (p *Pool) joinAll(ctx context.Context, targets []string) (reached int, failed []joinError) {
	results := make(chan joinError, len(targets))
	for _, t := range targets {
		p.joins.Go(func() {
			var err error
			if t == p.addr {
				err = errors.New("this is the agent's own address")
			} else {
				err = p.joinOne(t)
			}
			results <- joinError{t, err}
		})
	}
	for range targets {
		select {
		case r := <-results:
			if r.err != nil {
				failed = append(failed, r)
			} else {
				reached++
			}
		case <-ctx.Done():
			return reached, append(failed, joinError{strings.Join(targets, ", "), context.Cause(ctx)})
		}
	}
	slices.SortStableFunc(failed, func(a, b joinError) int { return strings.Compare(a.addr, b.addr) })
	return reached, failed
}

// joinOne exchanges state with the agent at target. If no live member announces that address, it may be a server's
// external address. askForServers then records which server it belongs to.
func (p *Pool) joinOne(target string) error {
	if _, err := p.list.Join([]string{target}); err != nil {
		return err
	}
	if address.Of(target).IsGlobalUnicast() && slices.Contains(p.unjoined([]string{target}), target) {
		_, err := p.askForServers(target)
		return err
	}
	return nil
}

// Resolve returns the IP addresses of the given hosts, which may have a port. It skips hosts that it can't resolve.
func Resolve(ctx context.Context, addrs []string) (ips []netip.Addr) {
	targets, _ := resolve(ctx, addrs)
	for _, t := range targets {
		ips = append(ips, address.Of(t))
	}
	return ips
}

// resolve resolves the configured addresses to IP:port pairs.
func resolve(ctx context.Context, addrs []string) (targets []string, failed []joinError) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	for _, a := range addrs {
		host, port := splitPort(a)
		if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
			failed = append(failed, joinError{a, fmt.Errorf("invalid port %q", port)})
			continue
		}
		if ip, err := netip.ParseAddr(host); err == nil {
			targets = append(targets, net.JoinHostPort(ip.String(), port))
			continue
		}
		ips, err := net.DefaultResolver.LookupHost(ctx, host)
		if err != nil {
			failed = append(failed, joinError{a, err})
			continue
		}
		for _, ip := range ips {
			targets = append(targets, net.JoinHostPort(ip, port))
		}
	}
	slices.Sort(targets)
	return slices.Compact(targets), failed
}

// splitPort accepts "host", "host:port", "1:2::3" and "[1:2::3]:port".
func splitPort(a string) (host, port string) {
	if h, p, err := net.SplitHostPort(a); err == nil {
		return h, p
	}
	return strings.Trim(a, "[]"), strconv.Itoa(DefaultPort)
}

// rootCause returns the last segment of err's message, dropping the prefixes added by memberlist and net, which only
// repeat the address.
func rootCause(err error) string {
	s := strings.TrimSpace(err.Error())
	if _, last, ok := strings.CutLast(s, ": "); ok {
		return last
	}
	return s
}

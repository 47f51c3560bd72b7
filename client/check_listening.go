package client

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/client/driver"
)

const (
	// listingTimeout keeps a hung engine from delaying a probe for long.
	listingTimeout = time.Second
	// maxListedSockets keeps a message on one line.
	maxListedSockets = 3
	// elsewhereGrace replaces the start period of a default check if the program listens somewhere else. It can't be
	// zero, because some programs open a management port first, or listen on loopback while they set themselves up.
	elsewhereGrace = 40 * time.Second
)

// portDiagnosis looks at an instance's sockets. It returns why a port can't be reached, or "" if the instance listens
// on it. known is false if the sockets can't be seen.
type portDiagnosis func() (problem api.Reason, known bool)

// runProbe returns the result of connect, explained by the instance's sockets where possible.
//
// A default check only connects if it sees no suitable socket. The program never asked for these connections: it may
// log each one, close it at once, or block the node after a hundred of them, as MySQL does.
func runProbe(isDefault bool, diagnose portDiagnosis, connect func() string) (failure string) {
	if isDefault {
		if problem, known := diagnose(); known && problem == "" {
			return ""
		}
	}
	if failure = connect(); failure == "" {
		return ""
	}
	problem, _ := diagnose()
	return cmp.Or(problem, failure)
}

// portDiagnosis returns the diagnosis for the port of check c. Unlike this method, it may be called on any goroutine.
func (r *runner) portDiagnosis(a *allocation, c *api.Check) portDiagnosis {
	var lister driver.SocketLister
	if d := r.drivers[a.Driver]; d != nil {
		lister, _ = d.Driver.(driver.SocketLister)
	}
	handle, ports := a.Instance, a.Ports
	i := slices.IndexFunc(ports, func(b api.PortBinding) bool { return b.Label == c.Port })
	return func() (api.Reason, bool) {
		if lister == nil || i < 0 {
			return "", false
		}
		ctx, cancel := context.WithTimeout(r.calls, listingTimeout)
		defer cancel()
		sockets, err := lister.Listening(ctx, handle, ports)
		if err != nil {
			return "", false
		}
		return portProblem(sockets, ports[i], ports, r.c.cfg.Address), true
	}
}

// portProblem returns why the wanted port can't be reached at the node's address, or "" if it can.
func portProblem(s driver.Sockets, wanted api.PortBinding, all []api.PortBinding, node string) api.Reason {
	number := func(b api.PortBinding) int {
		if s.OnHost {
			return b.Host
		}
		return cmp.Or(b.To, b.Host)
	}
	var loopback netip.AddrPort
	var others []string
	for _, local := range slices.SortedFunc(slices.Values(s.Addresses), netip.AddrPort.Compare) {
		port := int(local.Port())
		switch {
		case port != number(wanted):
			// Another of the task's ports is no sign of a mistake.
			if !slices.ContainsFunc(all, func(b api.PortBinding) bool { return number(b) == port }) {
				others = append(others, local.String())
			}
		case !local.Addr().IsLoopback(), s.OnHost && local.Addr().String() == node:
			return ""
		default:
			loopback = cmp.Or(loopback, local)
		}
	}
	others = slices.Compact(others)
	switch {
	case loopback.IsValid():
		return api.NewReason(api.ReasonLoopbackOnly, loopback, number(wanted))
	case len(others) > 0:
		others = others[:min(len(others), maxListedSockets)]
		return api.NewReason(api.ReasonOtherPort, strings.Join(others, " and "), number(wanted))
	}
	return api.NewReason(api.ReasonNotListening, number(wanted))
}

// startPeriod returns for how long after the instance's start the given failure of a check is ignored.
func (p *policy) startPeriod(c *api.Check, failure string) time.Duration {
	if p.DefaultChecks && api.ListensElsewhere(failure) {
		return min(c.StartPeriod, elsewhereGrace)
	}
	return c.StartPeriod
}

// isOrdinaryStart reports whether a default check only fails because the program has just started, which is not worth
// a status update.
func (a *allocation) isOrdinaryStart(p *policy, failure api.Reason, now time.Time) bool {
	return p.DefaultChecks && !api.ListensElsewhere(failure) &&
		now.Before(time.UnixMilli(a.Status.StartedAt).Add(api.DefaultCheckStartPeriod))
}
